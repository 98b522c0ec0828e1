name: production
description: The test adds the small program of docs/production.md as index.ts
main: index.ts
runtime:
  name: nodejs
  options:
    packagemanager: npm
