# "npm run tool -- docs:kubernetes" generates docs/kubernetes.yaml from the chart with these values.
members:
  # kubectl would run the Jobs of Helm's hooks at once, as ordinary objects.
  managedRollout: false
  # Existing installations need these two values when their owners apply the file again.
  sharedToken: true
  mountServiceAccountToken: true
