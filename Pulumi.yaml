name: etcd-cluster
description: An etcd cluster on AWS that keeps itself alive
main: index.ts
runtime:
  name: nodejs
  options:
    packagemanager: npm
    typescript: true
    tsconfig: tsconfig.json
    nodeargs: -r ./scripts/program/skipTsNode.cjs
