# Weekly dependency updates. Not run yet.
# The Go modules and Python packages under tools/ are pinned together with lab/toolchain, and are updated by hand.
version: 2
updates:
  - package-ecosystem: npm
    directories: ["/", "/examples/*", "/test/e2e/examples/programs/*"]
    schedule:
      interval: weekly
    groups:
      aws-sdk:
        patterns: ["@aws-sdk/*", "@aws-crypto/*", "@smithy/*"]
      # The examples pin the checkout's versions, so one pull request changes them together.
      pulumi:
        patterns: ["@pulumi/*"]
      development:
        dependency-type: development
        exclude-patterns: ["@pulumi/*"]
        update-types: [minor, patch]
    ignore:
      # This alias stays at the oldest supported SDK, the lower bound in peerDependencies.
      - dependency-name: "pulumi-oldest"
      # The examples name this project's own next version.
      - dependency-name: "etcd-cluster"
      # A provider's major version needs a release of this project.
      - dependency-name: "@pulumi/*"
        update-types: ["version-update:semver-major"]
      # Node follows the version that the machines run.
      - dependency-name: "node-*"
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: weekly
