# Publishes a tagged version on npm. Not run yet: checked only with actionlint.
# docs/contributing/releasing.md says what the repository's owner has to set up first.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  publish:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: npm
    permissions:
      contents: read
      # For trusted publishing and the provenance statement.
      id-token: write
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          package-manager-cache: false
      - name: Check the tag and the manifest
        run: |
          version=$(jq --raw-output .version components/package.json)
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "::error::the tag is $GITHUB_REF_NAME, but components/package.json has version $version"
            exit 1
          fi
          if ! jq --exit-status .repository.url components/package.json; then
            echo "::error::provenance needs repository.url in components/package.json"
            exit 1
          fi
      - run: npm ci && npm test
      - run: make test-processes
      - run: npm run lint
      # Trusted publishing needs no token, and npm 11.5.1 or newer, which comes with Node 24.
      - run: npm publish --provenance --access public ./components
