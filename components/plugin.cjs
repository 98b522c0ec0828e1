// Pulumi calls the exported function to start the provider for programs in other languages. The
// components are properties of that function, for everyone else who requires this folder.
const serve = () => require("./dist/provider.js").serveProvider(process.argv.slice(2));
module.exports = Object.assign(serve, require("./entry.cjs"));
