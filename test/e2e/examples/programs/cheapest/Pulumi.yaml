name: cheapest
description: Three members without a load balancer or CloudWatch
main: index.ts
runtime:
  name: nodejs
  options:
    packagemanager: npm
