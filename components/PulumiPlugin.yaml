# Makes this folder a Pulumi package for programs in any language. `npm install` has compiled it.
runtime:
  name: nodejs
  options:
    typescript: false
