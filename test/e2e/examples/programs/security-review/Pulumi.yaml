name: security-review
description: The test adds the program of docs/security-review.md as index.ts
main: index.ts
runtime:
  name: nodejs
  options:
    packagemanager: npm
