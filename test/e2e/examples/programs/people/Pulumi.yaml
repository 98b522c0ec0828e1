name: people
description: A cluster for people who do not have its state
main: index.ts
runtime:
  name: nodejs
  options:
    packagemanager: npm
