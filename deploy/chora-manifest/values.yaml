sync:
  enabled: false
  source: ""
  namespaces: []
  importNamespace: ""
