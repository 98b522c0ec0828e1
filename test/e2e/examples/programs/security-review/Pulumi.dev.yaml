config:
  aws:region: eu-central-1
