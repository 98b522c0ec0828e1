// What Pulumi loads for a program in another language: it calls the function. Whatever else requires this folder finds the components on it.
const serve = () => require("./dist/provider.js").serve(process.argv.slice(2));
module.exports = Object.assign(serve, require("./dist/index.js"));
