version: 2
updates:
  - package-ecosystem: npm
    directories: [/, /site]
    schedule:
      interval: weekly
    # Users keep the ranges of the runtime packages.
    versioning-strategy: increase-if-necessary
    groups:
      development:
        dependency-type: development
    ignore:
      # The types are those of the oldest Node that we support.
      - dependency-name: "@types/node"
        update-types: ["version-update:semver-major"]
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
