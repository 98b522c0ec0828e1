name: moving
description: One member with access control, for moves from files
main: index.ts
runtime:
  name: nodejs
  options:
    packagemanager: npm
