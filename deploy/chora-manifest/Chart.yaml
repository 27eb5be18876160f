apiVersion: v2
name: chora-manifest
description: A strongly consistent service registry, and its sync with Kubernetes
type: application
version: 0.8.0
appVersion: 0.8.0
