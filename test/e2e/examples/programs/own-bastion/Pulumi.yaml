name: own-bastion
description: A cluster behind a bastion that it did not create, in a VPC with its own DNS servers
main: index.ts
runtime:
  name: nodejs
  options:
    packagemanager: npm
