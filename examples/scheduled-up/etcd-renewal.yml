# Renews the etcd cluster's certificates every week. Not run yet: checked only with actionlint.
name: Renew etcd certificates

on:
  schedule:
    - cron: "17 10 * * 2"
  workflow_dispatch:

permissions:
  contents: read
  id-token: write

# Give the workflow that deploys this stack the same group.
concurrency:
  group: pulumi-${{ vars.PULUMI_STACK }}

jobs:
  renew:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          # check-checkout.sh looks through the whole history.
          fetch-depth: 0
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      # Without a command, this action only installs Pulumi.
      - uses: pulumi/actions@v7
        with:
          pulumi-version: ^3.259.0
      - run: npm ci
      - uses: aws-actions/configure-aws-credentials@v5
        with:
          role-to-assume: ${{ vars.AWS_ROLE_ARN }}
          aws-region: ${{ vars.AWS_REGION }}
      # Add a --target to both commands for each resource of yours that delivers a certificate.
      - run: |
          bash check-checkout.sh
          pulumi up --yes --non-interactive --message etcd-renewal --target '**etcd-cluster:index:**'
        env:
          ETCD_CLUSTER_RENEW_ONLY: "1"
          PULUMI_STACK: ${{ vars.PULUMI_STACK }}
          PULUMI_BACKEND_URL: ${{ vars.PULUMI_BACKEND_URL }}
          PULUMI_ACCESS_TOKEN: ${{ secrets.PULUMI_ACCESS_TOKEN }}
          PULUMI_CONFIG_PASSPHRASE: ${{ secrets.PULUMI_CONFIG_PASSPHRASE }}
