name: Bug report
description: Something failed, on AWS or in the lab
body:
  - type: markdown
    attributes:
      value: Report vulnerabilities privately, as SECURITY.md describes. Do not paste keys, Pulumi state or `acceptance.log`.
  - type: dropdown
    id: where
    attributes:
      label: Where did it happen?
      options: [On AWS, In the lab, In the tests]
    validations:
      required: true
  - type: textarea
    id: problem
    attributes:
      label: What happened?
      description: The command that you ran, its output, and what you expected.
    validations:
      required: true
  - type: input
    id: versions
    attributes:
      label: Versions
      description: This package's version or commit, and the versions of etcd, Pulumi and Node.
    validations:
      required: true
  - type: textarea
    id: status
    attributes:
      label: The cluster's state
      description: The output of `etcd-cluster status` and `etcd-cluster events`. Remove any names and addresses that are private.
      render: text
  - type: textarea
    id: acceptance
    attributes:
      label: Acceptance report
      description: For a problem on AWS, please attach `acceptance.md` and `acceptance.json` from `etcd-cluster accept` (docs/acceptance.md). They show how your account differs from the lab, and contain no account numbers, ids, names or secrets.
