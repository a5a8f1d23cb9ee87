package demo

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
)

// fullDevices is how many devices an admin approves one by one, and how many ask apt for
// updates. That takes seconds and 100 MB each, and would tell the same of the same machine.
const fullDevices = 10

// noPackageSources is a configuration with which apt has nothing to read.
const noPackageSources = `Dir::Etc::SourceList "/dev/null";
Dir::Etc::SourceParts "/dev/null";
Dir::Cache::pkgcache "";
Dir::Cache::srcpkgcache "";
`

// addDevices lets the devices join, and then starts them.
func (d *Demo) addDevices(ctx context.Context, admin *process, devices []*process) error {
	if len(devices) == 0 {
		return nil
	}
	// The first is the one to look at: its charts fill quickly, and it has an alert.
	certificate := filepath.Join(d.cfg.Dir, "shop.pem")
	if err := expiringCertificate(certificate); err != nil {
		return err
	}
	devices[0].flags = []string{"--sample-seconds", "5", "--watch-certificates", certificate}
	n := min(len(devices), fullDevices)
	link, err := invite(ctx, admin, "--tag", "kiosk", "--uses", strconv.Itoa(n))
	if err != nil {
		return err
	}
	for _, p := range devices[:n] {
		d.cfg.Say("Inviting %s ...", p.name)
		if err := join(ctx, admin, p, link); err != nil {
			return err
		}
	}
	if err := d.joinWithoutApproval(ctx, admin, devices[n:]); err != nil {
		return err
	}
	d.cfg.Say("Starting the devices ...")
	return d.each(ctx, devices, "%d of %d devices run.", (*process).start)
}

func (d *Demo) joinWithoutApproval(ctx context.Context, admin *process, devices []*process) error {
	if len(devices) == 0 {
		return nil
	}
	apt := filepath.Join(d.cfg.Dir, "apt.conf")
	if err := os.WriteFile(apt, []byte(noPackageSources), 0o600); err != nil {
		return err
	}
	d.cfg.Say("Inviting %d more devices with one link ...", len(devices))
	link, err := invite(ctx, admin, "--tag", "kiosk", "--no-approval", "--uses", strconv.Itoa(len(devices)))
	if err != nil {
		return err
	}
	return d.each(ctx, devices, "%d of %d have joined.", func(p *process, ctx context.Context) error {
		p.env = []string{"APT_CONFIG=" + apt}
		return p.verb(ctx, nil, "join", link, "--name", p.name, "--yes")
	})
}

// each works on a few nodes at a time, and reports progress after every tenth.
func (d *Demo) each(ctx context.Context, nodes []*process, progress string, do func(*process, context.Context) error) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(atOnce)
	var done atomic.Int64
	for _, p := range nodes {
		g.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			if err := do(p, ctx); err != nil {
				return err
			}
			if n := done.Add(1); n%10 == 0 {
				d.cfg.Say(progress, n, len(nodes))
			}
			return nil
		})
	}
	return g.Wait()
}
