package node

import (
	"context"
	"log/slog"
	"os"

	"warren/node/api"
	"warren/node/enrol"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/passphrase"
	"warren/node/platform"
	"warren/node/statedir"
)

// Console serves the local API to a browser on this machine.
type Console interface {
	api.Console  // the methods that the API's handlers use
	host.Console // the methods that features use
	// Listen opens the console's port. It may be called again.
	Listen(ctx context.Context) error
	// Run serves from the first Listen until ctx ends.
	Run(ctx context.Context) error
}

// NewConsole makes a Console for an address. The key checks the tokens of browsers.
type NewConsole func(address string, key []byte, local *api.Local, log *slog.Logger) (Console, error)

// openConsole creates the local API and the console. The console listens from the start if its
// address was configured, if the machine is in no mesh yet, or if a technician joined from this
// machine. In the last case a port in use is not an error.
func (d *daemon) openConsole(ctx context.Context) (*api.Local, error) {
	local := d.newLocalAPI()
	if d.cfg.Console == nil {
		return local, nil
	}

	key, err := d.files.EnsureConsoleKey()
	if err != nil {
		return nil, err
	}
	// With Begin set, a machine that is in no mesh offers a page for creating (founding) one.
	if d.cfg.Begin != nil {
		local.Found = d.createMesh
		local.Suggested = d.cfg.Name // the page's default for this machine's name
	}
	d.console, err = d.cfg.Console(d.cfg.Up.Console, key, local, d.log.With("part", "console"))
	if err != nil {
		return nil, err
	}
	local.Console = d.console

	_, err = os.Stat(d.cfg.Dir.TechnicianKey())
	hasTechnician := err == nil
	switch {
	case d.cfg.Up.Console != "" || d.member.Mesh == "":
		return local, d.console.Listen(ctx)
	case hasTechnician:
		d.offerConsole(ctx)
	}
	return local, nil
}

// offerConsole opens the console although nobody asked for it, and so only logs a failure.
func (d *daemon) offerConsole(ctx context.Context) {
	if d.console == nil {
		return
	}
	if err := d.console.Listen(ctx); err != nil {
		d.log.Warn("the console is not served", "err", err)
	}
}

// awaitMesh waits until this machine is in a mesh. If it is in none, awaitMesh first passes the URL
// of the page that creates one to Config.Begin.
func (d *daemon) awaitMesh(ctx context.Context) error {
	select {
	case <-d.inMesh:
		return nil
	default:
	}

	url, _, err := d.console.Enter(platform.CallerUID()) // a sign-in URL for the user who runs the node
	if err != nil {
		return err
	}
	d.log.Info("this machine is not in a mesh yet; a page to create one is open")
	d.cfg.Begin(url)

	select {
	case <-d.inMesh:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// createMesh creates a mesh with this machine as its first member. Its last step, loadIdentity,
// closes d.inMesh and so releases awaitMesh.
func (d *daemon) createMesh(params enrol.Founding) (statedir.Member, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.member.Mesh != "" {
		return statedir.Member{}, fault.New(fault.Conflict, "this machine is already in mesh %q", d.member.MeshName)
	}
	if err := enrol.MayBeFirstController(); err != nil {
		return statedir.Member{}, err
	}

	member, err := enrol.Found(d.files, params)
	if err != nil {
		return member, err
	}
	d.unlockNewKey(params.Passphrase)

	d.member = member
	return member, d.loadIdentity()
}

// unlockNewKey spares the admin from typing the passphrase that they have just chosen again. If it
// fails, the page asks for the passphrase.
func (d *daemon) unlockNewKey(phrase string) {
	stored, err := d.files.Technician()
	if err != nil || stored.Sealed == nil {
		return
	}
	if seed, err := passphrase.Open(stored.Sealed, phrase); err == nil {
		d.unlocked.Hold(seed, passphrase.WorkingDay)
	}
}
