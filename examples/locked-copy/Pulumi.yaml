name: locked-copy
description: A bucket with Object Lock, for the backups of a cluster in another account
main: index.ts
runtime:
  name: nodejs
  options:
    packagemanager: npm
