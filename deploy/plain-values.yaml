# "npm run tool -- docs:kubernetes" generates docs/kubernetes.yaml from the chart with these values.
# That file is older than the chart. Its installations must keep their behaviour when their owners apply it again.
members:
  secure: false
  sharedToken: true
  mountServiceAccountToken: true
