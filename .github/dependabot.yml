# Weekly dependency updates. Not run yet.
# The Go modules and Python packages under tools/ are pinned together with lab/toolchain, and are updated by hand.
version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule:
      interval: weekly
    groups:
      aws-sdk:
        patterns: ["@aws-sdk/*", "@aws-crypto/*", "@smithy/*"]
      development:
        dependency-type: development
        exclude-patterns: ["@pulumi/*"]
        update-types: [minor, patch]
    ignore:
      # The checkout tests the oldest supported SDK; the nightly workflow tests the newest.
      - dependency-name: "@pulumi/pulumi"
      # A provider's major version needs a release of this project.
      - dependency-name: "@pulumi/*"
        update-types: ["version-update:semver-major"]
      # Node follows the version that the machines run.
      - dependency-name: "node-*"
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: weekly
