// Reads {policies, requests} as JSON, and prints IAM's decision for each request, one to a line.
const { runSimulation } = require('@cloud-copilot/iam-simulate')

const account = '123456789012'

async function main() {
  const { policies, requests } = JSON.parse(require('fs').readFileSync(0))
  for (const { Action, Resource, Context } of requests) {
    const response = await runSimulation({
      identityPolicies: policies.map((policy, i) => ({ name: `policy-${i + 1}`, policy })),
      serviceControlPolicies: [],
      resourceControlPolicies: [],
      // What another account shares is its own decision. A key must always allow the account.
      resourcePolicy: !Action.startsWith('kms:') ? undefined : {
        Version: '2012-10-17',
        Statement: [{ Effect: 'Allow', Principal: { AWS: `arn:aws:iam::${account}:root` }, Action: 'kms:*', Resource: '*' }],
      },
      request: {
        principal: `arn:aws:iam::${account}:role/quorate`,
        action: Action,
        resource: { resource: Resource, accountId: account },
        contextVariables: Context ?? {},
      },
    }, {})
    console.log(response.overallResult ?? JSON.stringify(response.errors))
  }
}

main()
