name: deployer
description: A cluster that a role without administrator rights deploys
main: index.ts
runtime:
  name: nodejs
  options:
    packagemanager: npm
