// Runs on the member, and joins its standard input and output to etcd's client port.
const [host, port, protocol, ...paths] = process.argv.slice(1);
const [ca, cert, key] = paths.map((path) => require("fs").readFileSync(path));
const etcd = require("tls").connect({ host, port, ca, cert, key, ALPNProtocols: [protocol] });
process.stdin
  .on("end", () => process.exit())
  .pipe(etcd.setNoDelay())
  .pipe(process.stdout);
etcd.on("close", () => process.stdout.write("", () => process.exit()));
etcd.on("error", (error) => console.error(error.message));
