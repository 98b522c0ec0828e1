// Package leftout stands in for the packages that the lab's build of Pulumi leaves out.
// lab/toolchain/pulumiSources.ts imports it under their names, so Pulumi dictates the names here.
package leftout

import (
	"context"
	"fmt"
	"net/url"

	"github.com/pulumi/pulumi/pkg/v3/secrets"
	"github.com/spf13/cobra"
	"gocloud.dev/blob"
)

func RefuseFeature(feature string) error {
	return fmt.Errorf("the lab's build of Pulumi leaves out %s: use an official release for that", feature)
}

// RefuseCommand returns a command that fails with any arguments.
func RefuseCommand(name string) *cobra.Command {
	return &cobra.Command{
		Use:                name,
		Short:              "Left out of the lab's build",
		Args:               cobra.ArbitraryArgs,
		DisableFlagParsing: true,
		RunE: func(command *cobra.Command, _ []string) error {
			return RefuseFeature("`" + command.CommandPath() + "`")
		},
	}
}

// For the packages under cmd/pulumi.

func NewAPICmd() *cobra.Command          { return RefuseCommand("api") }
func NewConvertTraceCmd() *cobra.Command { return RefuseCommand("convert-trace") }
func NewDoCmd(...any) *cobra.Command     { return RefuseCommand("do") }
func NewEnvCmd(any) *cobra.Command       { return RefuseCommand("env") }
func NewInsightsCmd() *cobra.Command     { return RefuseCommand("insights") }
func NewNeoCmd() *cobra.Command          { return RefuseCommand("neo") }
func NewOrgCmd() *cobra.Command          { return RefuseCommand("org") }
func NewViewTraceCmd() *cobra.Command    { return RefuseCommand("view-trace") }

var DefaultRunStatefulUpdate any

type APIError struct {
	error
	Silent   bool
	ExitCode int
}

// For cmd/esc/cli, and for glamour, with which `pulumi config env init` renders Markdown.

var errEnvironments = RefuseFeature("ESC environments")

type PrepareOptions struct{ Pretend, Redact bool }
type renderer interface{ Render(string) (string, error) }

func PrepareEnvironment(...any) (any, []string, []string, any, error) {
	return nil, nil, nil, nil, errEnvironments
}
func NewTermRenderer(...any) (renderer, error) { return nil, errEnvironments }
func WithAutoStyle() any                       { return nil }
func WithWordWrap(int) any                     { return nil }

// For secrets/cloud.

const Type = "cloud"

var errCloudSecrets = RefuseFeature("the secrets providers of AWS, Azure, Google and Vault")

func EditProjectStack(...any) error                                { return errCloudSecrets }
func NewCloudSecretsManager(...any) (secrets.Manager, error)       { return nil, errCloudSecrets }
func NewCloudSecretsManagerFromState(any) (secrets.Manager, error) { return nil, errCloudSecrets }

// For the storage drivers. Scheme matches no URL, so Pulumi skips its special cases for Google and
// Azure, and asks the opener that init registers.

const Scheme = "left out"

var NewDefaultClient any

type CopyObjectInput struct{ CopySource *string }
type URLOpener struct{ MakeClient, ServiceURLOptions any }

func NewDefaultServiceURLOptions() *any              { return new(any) }
func GoogleCredentialsMux(any) (*blob.URLMux, error) { return blob.DefaultURLMux(), nil }

func (*URLOpener) OpenBucketURL(_ context.Context, location *url.URL) (*blob.Bucket, error) {
	return nil, RefuseFeature("the backend " + location.Scheme + "://")
}

func init() {
	for _, scheme := range []string{"azblob", "gs", "postgres", "s3"} {
		blob.DefaultURLMux().RegisterBucket(scheme, &URLOpener{})
	}
}
