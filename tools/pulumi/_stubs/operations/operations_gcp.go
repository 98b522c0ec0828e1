// Replaces Pulumi's file of this name, which imports Google's SDK.

package operations

import "github.com/pulumi/pulumi/pkg/v3/leftout"

func GCPOperationsProvider(...any) (Provider, error) {
	return nil, leftout.RefuseFeature("`pulumi logs`")
}
