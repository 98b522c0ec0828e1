name: no-bastion
description: A cluster that is reached through a VPN
main: index.ts
runtime:
  name: nodejs
  options:
    packagemanager: npm
