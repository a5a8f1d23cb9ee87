package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"warren/feature/jobs"
	"warren/node/fault"
	"warren/node/platform"
	"warren/node/platform/service"
	"warren/node/statedir"
)

type installJSON struct {
	// Unit is the file that defines the service. On Windows it is the service's registry key.
	Unit    string `json:"unit"`
	Changed bool   `json:"changed"`
	Started bool   `json:"started"`
	DryRun  bool   `json:"dry_run"`
	// Text is the definition of the service, such as a systemd unit.
	Text string `json:"text"`
}

func newInstall(a *app) *cobra.Command {
	var now, dry, makeWay bool
	var link string
	join := joinOptions{unattended: true, installing: true}
	cmd := &cobra.Command{
		Use:   "install",
		Short: "Run this machine's node as a service",
		Long: `Run this machine's node as a service that starts at boot: a systemd unit on
Linux, the service warren on Windows, a launchd daemon on macOS. Put options of
warren up into warren.yaml in the state folder.

If you installed warren from a Linux package, the service exists already. Start
it with systemctl start warren. On Windows, run this as an administrator; it
copies the binary to Program Files and allows it through the firewall. On macOS
it copies the binary to /Library/warren.

With --invite the machine also joins, as with warren join --unattended. That
works without a network: the service then joins by itself later.`,
		Example: "  sudo warren install --now\n  sudo warren install --now --invite \"$LINK\"\n  warren install --dry-run",
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if makeWay {
				return service.MakeWay()
			}
			d, err := a.serviceDir()
			if err != nil {
				return err
			}
			program, err := os.Executable()
			if err == nil {
				program, err = filepath.EvalSymlinks(program)
			}
			if err != nil {
				return fmt.Errorf("find this program: %w", err)
			}
			out := installJSON{Unit: service.Place, DryRun: dry, Text: service.Definition(program, d)}
			if dry {
				if a.json {
					// JSON of install.
					return a.printJSON(out)
				}
				_, err := fmt.Fprint(a.out, out.Text)
				return err
			}
			if err := service.Ready("install"); err != nil {
				return err
			}
			if service.Carried(program, d) {
				out.Unit, out.Text = service.PackageFile, service.PackageUnit()
			}
			// A node that was started by hand holds the ports and the folder.
			if now && d.Answers() && !service.Active(cmd.Context()) {
				return fault.New(fault.Conflict, "a warren node is already running on state folder %s", d).Try("warren down, then warren install --now")
			}
			if err := a.prepareService(cmd.Context(), statedir.At(d), link, join); err != nil {
				return err
			}
			if out.Changed, err = service.Install(cmd.Context(), program, d, now); err != nil {
				return err
			}
			if err := service.OpenFirewall(cmd.Context()); err != nil {
				a.say("Other machines may reach this one only through a relay: %v.", err)
			}
			if err := service.RetryStarts(cmd.Context()); err != nil {
				a.say("The service stays down if it misses its start at a busy boot: %v. Check that Task Scheduler runs, and run warren install again.", err)
			}
			out.Started = service.Active(cmd.Context())
			if a.json {
				// JSON of install.
				return a.printJSON(out)
			}
			a.installed(d, out, now)
			return nil
		},
	}
	cmd.Flags().BoolVar(&now, "now", false, "also start it now")
	cmd.Flags().BoolVar(&dry, "dry-run", false, "only print the unit")
	cmd.Flags().StringVar(&link, "invite", "", "also join with this link")
	cmd.Flags().StringVar(&join.name, "name", "", "with --invite: name of this machine in the mesh (default: its host name)")
	join.proxy.add(cmd)
	cmd.Flags().BoolVar(&makeWay, "make-way", false, "for the installer on Windows: move the program that runs aside")
	_ = cmd.Flags().MarkHidden("make-way") // the flag is there
	return cmd
}

// prepareService joins with the link, if there is one, and keeps the proxy for the service.
func (a *app) prepareService(ctx context.Context, h statedir.Files, link string, o joinOptions) error {
	if link != "" {
		return a.join(ctx, h, link, o)
	}
	if o.name != "" {
		return fault.New(fault.Invalid, "--name is for a machine that joins").Try("--invite LINK --name NAME")
	}
	via, err := a.proxyOf(h, o.proxy)
	if err != nil {
		return err
	}
	return a.keepProxy(h, o.proxy, via)
}

// serviceDir is the state folder of the service: the system's, unless --state
// or $WARREN_STATE says otherwise.
func (a *app) serviceDir() (platform.Dir, error) {
	if a.state == "" && os.Getenv("WARREN_STATE") == "" {
		return platform.SystemDir(), nil
	}
	return a.dir()
}

func (a *app) installed(d platform.Dir, out installJSON, now bool) {
	word := "exists already"
	if out.Changed {
		word = "was written"
	}
	a.say("%s %s. The node starts at boot.", out.Unit, word)
	_, err := os.Stat(d.Path("member"))
	switch {
	case out.Started:
		a.say("The node is running. Check it with warren status, or %s", service.LogCommand(d))
	case err != nil:
		a.say("This machine is not in a mesh yet. Run %s, then %s", platform.EnterMesh, service.StartCommand)
	case !now:
		a.say("Start it now with %s", service.StartCommand)
	}
}

func newUninstall(a *app) *cobra.Command {
	var dry bool
	cmd := &cobra.Command{
		Use:     "uninstall",
		Short:   "Stop the service and remove it",
		Long:    "Stop the service and remove it. The machine stays in the mesh and keeps its\nstate folder. To remove it from the mesh, run warren leave.",
		Example: "  sudo warren uninstall",
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := service.Ready("uninstall"); err != nil {
				return err
			}
			there, err := service.Installed()
			if err != nil {
				return err
			}
			if !there {
				return fault.New(fault.NotFound, "no warren service is installed").Try("warren install")
			}
			if !dry {
				if err := a.confirm("Stop the node and remove its service? This closes the terminals that are open here."); err != nil {
					return err
				}
				if err := jobs.RemoveFiles(cmd.Context()); err != nil { // first: an update would start the service again
					a.say("Remove what jobs have left by hand: %v.", err)
				}
				if err := service.Uninstall(cmd.Context()); err != nil {
					return err
				}
				if d, err := a.dir(); err == nil {
					a.cleanUp(cmd.Context(), d)
				}
			}
			if a.json {
				// JSON of uninstall.
				return a.printJSON(struct {
					// Unit is the file that defines the service. On Windows it is the service's registry key.
					Unit   string `json:"unit"`
					DryRun bool   `json:"dry_run"`
				}{service.Place, dry})
			}
			if dry {
				a.say("Would stop the service and remove %s.", service.Place)
				return nil
			}
			a.say("Stopped the service and removed %s. The state folder stays.", service.Place)
			return nil
		},
	}
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show what would happen, change nothing")
	return cmd
}
