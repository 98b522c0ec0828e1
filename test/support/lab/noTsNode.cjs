// Makes `typescript: false` in Pulumi.yaml take effect. The language host that is compiled where
// Pulumi cannot be downloaded ignores that option, and ts-node takes seconds of every run.
delete process.env.PULUMI_NODEJS_TYPESCRIPT;
