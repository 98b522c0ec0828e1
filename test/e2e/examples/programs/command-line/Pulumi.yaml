name: command-line
description: A program that exports nothing, for the operator's command
main: index.ts
runtime:
  name: nodejs
  options:
    packagemanager: npm
