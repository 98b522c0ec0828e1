// Replaces Pulumi's file of this name, which imports AWS's SDK.

package operations

import "github.com/pulumi/pulumi/pkg/v3/leftout"

func AWSOperationsProvider(...any) (Provider, error) {
	return nil, leftout.RefuseFeature("`pulumi logs`")
}
