apiVersion: v2
name: chora-manifest
description: A strongly consistent service registry, and its sync with Kubernetes
type: application
version: 0.9.0
appVersion: 0.9.0
