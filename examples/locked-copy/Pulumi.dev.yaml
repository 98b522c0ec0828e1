config:
  aws:region: eu-central-1
  # For trying it out: after a day, `pulumi destroy` deletes every backup. Remove both to keep them.
  locked-copy:lockDays: 1
  locked-copy:deletionProtection: false
