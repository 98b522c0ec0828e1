/**
 * The SHA-256 of published etcd and Node archives, by file name. Each hash comes from the
 * publisher's list (scripts/build/releases.mjs) or from two independent other sources, except where
 * noted. A wrong hash can only make machines refuse the archive.
 */
export const publishedArchiveHashes: Readonly<Record<string, string>> = {
  // This hash was found in only one source.
  "etcd-v3.7.5-linux-amd64.tar.gz":
    "c94423a71b2fd7ce4f291968ae7d7bc76194ee16b99d2d8a83001f25f64712b4",
  // This hash was found in only one source.
  "etcd-v3.7.5-linux-arm64.tar.gz":
    "f213bf7cad661ff125d07dae8f9453425861a214e27946eab7d71babba20b9db",
  "etcd-v3.7.4-linux-amd64.tar.gz":
    "a0d47d07d081c12611fe69dc81a16ae8dd758401c0fe3a83d508823a1dac558e",
  // This hash was found in only one source.
  "etcd-v3.7.4-linux-arm64.tar.gz":
    "3f5d12a3b4119141bd5bc80a0a895100d049d6c85a2c76b1bb767204a899024a",
  "etcd-v3.7.3-linux-amd64.tar.gz":
    "5dfa9cc3b3ce3b4b491fbcc2057d3daa166bcc6676f743fcd20f8e5760cb9775",
  "etcd-v3.7.3-linux-arm64.tar.gz":
    "ce4c08f5f43d99f0d1993552ce2906829c0366077a97e5e52529337f151a29fb",
  "etcd-v3.7.2-linux-amd64.tar.gz":
    "3a3679bc51a4ee9d30bccea1da7cd4fe62c6fc1d2ca1255068d2c53bf3026135",
  // This hash was found in only one source.
  "etcd-v3.7.2-linux-arm64.tar.gz":
    "5e3ff99d428fabfcefdc95348f6560d1efe835f7b2d1ab3334fe0831076966b7",
  "etcd-v3.7.1-linux-amd64.tar.gz":
    "e8cd3fa8064c98137c5dbd78b76f969417ace84efb83c481041d7a52ffdd8fb9",
  "etcd-v3.7.1-linux-arm64.tar.gz":
    "d7e25e08f694b6ed7792fc7b7a891fe2c3f3d3dccfe2f3bfdb1547b0eb75b6da",
  // This hash was found in only one source.
  "etcd-v3.6.18-linux-amd64.tar.gz":
    "3482439e0971c6f538b477356fc86825c3a792d2a8d5e67b15550b552e35f3cb",
  // This hash was found in only one source.
  "etcd-v3.6.18-linux-arm64.tar.gz":
    "99804bec39d07ab315e28e37c0428d6da995908d81b8a21a5cfd91b2f3a5c577",
  "etcd-v3.6.17-linux-amd64.tar.gz":
    "5c6365e03d0c81f605458f3f9a115f6daaebca08d1fb42d3ab0f1a38fd30909c",
  // This hash was found in only one source.
  "etcd-v3.6.17-linux-arm64.tar.gz":
    "cb49ad3c3a722957c8ddfd77870539f7db89d00c2a970c014dead2cb62792814",
  "etcd-v3.6.16-linux-amd64.tar.gz":
    "c8c0d96d8292ef085deabbf735e9561d3d396768e4d606df005aa25964f21911",
  // This hash was found in only one source.
  "etcd-v3.6.16-linux-arm64.tar.gz":
    "ad756ff27ba21e3488cfb84d00f3f4ad8d9b60a93e20f5be5b230a4aab1dc053",
  "etcd-v3.6.15-linux-amd64.tar.gz":
    "b51d86e6bff2168de5ba8cd631c0fe6c785c7a1b32b083079f5677d6b7e2772c",
  "etcd-v3.6.15-linux-arm64.tar.gz":
    "567d9b8fa9e75b349600d2b64ef9bf6bc6d512cea75a2ce1c39b1b3046131244",
  "etcd-v3.6.14-linux-amd64.tar.gz":
    "ffe840ff9295808e88cce2794a18a5ac87f12a5203c8314d0bf6aa119b41bac5",
  // This hash was found in only one source.
  "etcd-v3.6.14-linux-arm64.tar.gz":
    "fa1b80565ee6fc2df1ae6f57a508b221f3ecc7d591c317c581cd8281b0842b3e",
  // This hash was found in only one source.
  "etcd-v3.5.37-linux-amd64.tar.gz":
    "0efac60d0d5546b1745a52856fd7d3317b1485a2b5f4abbed0f45a2d39cd8974",
  // This hash was found in only one source.
  "etcd-v3.5.37-linux-arm64.tar.gz":
    "36cb9db788a32623dcdd2695d2f69eed46ea308907e00d37fe057710bf841aa0",
  // This hash was found in only one source.
  "etcd-v3.5.36-linux-amd64.tar.gz":
    "2733753e388c044b178290dd35fb1263f919254b882f602425848b8c13b54e6d",
  // This hash was found in only one source.
  "etcd-v3.5.36-linux-arm64.tar.gz":
    "f1b93e5089b3f4b3e6d40b8377475e8ee675bbcc971de553daa9a79143441993",
  "etcd-v3.5.35-linux-amd64.tar.gz":
    "ca9f94cdc80be66923ef571d82b128819d0f5f3aa9f01522bafd991618ee29d1",
  "etcd-v3.5.33-linux-amd64.tar.gz":
    "5025b5b24d81a9616b6e284ccd439b9a3df055ef8fdcdc142af3ec8f6a3b3c95",
  "node-v24.24.0-linux-x64.tar.gz":
    "dde10a3a9dc4b3a942ecd0aef322dd9ed3ad869eebe7988cfba8101efd6ea937",
  "node-v24.24.0-linux-arm64.tar.gz":
    "b6f6681e3560e4d61ffbcd6686e25640624276f4b6b28015647bbeee0fb9a5a8",
  "node-v24.22.3-linux-x64.tar.gz":
    "061ec3e3062115705b56b51fa9cc330ab50d34b6969387d4e4b1a50c6809acc2",
  "node-v24.22.3-linux-arm64.tar.gz":
    "261af2af250dfd7e9f25cf151d1b2713a0adf8f10a9ad116c4947f68627affe8",
  "node-v24.21.0-linux-x64.tar.gz":
    "6e1db87ef58b8819e5d5402eff1536491b18edd8eb7bee5ef7897876e88dc5ff",
  "node-v24.21.0-linux-arm64.tar.gz":
    "724282c3b43aec998aa9527380465b45d229e021b58035f5f4f63095eabfe5d5",
};
