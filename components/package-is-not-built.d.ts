// If TypeScript names this file, etcd-cluster is not built: its build script did not run or failed.
// `npx --no -- etcd-cluster` says what to do.
//
// package.json falls back to this file when dist/index.d.ts is missing. It exports nothing, so that
// the compiler's error has its name.
