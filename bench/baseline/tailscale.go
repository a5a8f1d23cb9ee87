package baseline

import (
	"context"
	"strings"
)

// tailscaleOmits are left out of tailscaled: what would contact other machines,
// and large features that no forwarded packet passes through.
const tailscaleOmits = `logtail netlog cloud aws kube captiveportal portmapper debugportmapper clientupdate
	acme serve webclient identityfederation oauthkey flashappliance ssh drive taildrop systray tpm tap bird`

// BuildTailscale builds tailscaled, which is also its own command line, and the
// coordination server "control" into a folder. It tells the version.
func BuildTailscale(ctx context.Context, dir string) (string, error) {
	tags := "-tags=ts_include_cli,ts_omit_" + strings.Join(strings.Fields(tailscaleOmits), ",ts_omit_")
	if _, err := inModule(ctx, "tailscale", "build", tags, "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-o", dir+"/", "tailscale.com/cmd/tailscaled", "./control"); err != nil {
		return "", err
	}
	version, err := inModule(ctx, "tailscale", "list", "-m", "-f", "{{.Version}}", "tailscale.com")
	return "tailscaled " + version, err
}
