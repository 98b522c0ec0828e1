name: two-clusters
description: Two clusters in one program and one VPC
main: index.ts
runtime:
  name: nodejs
  options:
    packagemanager: npm
