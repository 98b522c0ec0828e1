// Replaces Pulumi's file of this name, which imports a Markdown renderer and a syntax highlighter.

package packagecmd

import (
	"github.com/pulumi/pulumi/pkg/v3/leftout"
	"github.com/spf13/cobra"
)

func newPackageInfoCmd() *cobra.Command { return leftout.RefuseCommand("info") }
