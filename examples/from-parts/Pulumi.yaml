name: from-parts
description: An etcd cluster from the five components
main: index.ts
runtime:
  name: nodejs
  options:
    packagemanager: npm
