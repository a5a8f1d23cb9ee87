package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"warren/demo"
	"warren/internal/shellword"
	"warren/internal/simulated"
	"warren/node/fault"
	"warren/node/platform"
)

func newDemo(a *app) *cobra.Command {
	var dir string
	var devices int
	var customers, tour bool
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Try a whole mesh on this machine",
		Long: `Run a whole mesh on this machine, to try things out: three controllers, a
technician's node and some devices. They are real processes that use only
loopback. The demo runs until Ctrl-C and leaves nothing behind, except its logs
if it fails.

With --tour it is a service provider's morning: two customers with servers,
desktop PCs, a simulated switch, printer and sensors, a backup and generated
history. It prints the console's address and what to try there.

Next: in another terminal, run the third example.`,
		Example: "  warren demo --tour\n  warren demo\n  eval \"$(warren demo env)\"; warren devices\n  warren demo stop controllers",
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := mayRunDemo(); err != nil {
				return err
			}
			ready := a.tryThis
			if tour {
				if customers || cmd.Flags().Changed("devices") {
					return fault.New(fault.Invalid, "the tour has its own machines and customers").Try("--tour without --devices and --customers")
				}
				ready = a.introduceTour
			}
			exe, err := os.Executable()
			if err != nil {
				return fault.New(fault.Internal, "find this program: %w", err)
			}
			ctx, stop := untilSignal(cmd.Context())
			defer stop()
			return demo.Run(ctx, demo.Config{
				Exe: exe, Dir: dir, Devices: devices, Customers: customers, Tour: tour, Say: a.say, Ready: ready,
			})
		},
	}
	f := cmd.PersistentFlags()
	f.StringVar(&dir, "dir", demo.DefaultDir(), "folder of the demo (default: your own, among temporary files)")
	f.Lookup("dir").DefValue = "" // said in words: the manual is the same on every machine
	cmd.Flags().IntVar(&devices, "devices", 2, "number of devices")
	cmd.Flags().BoolVar(&customers, "customers", false, "divide the devices between two customers, and add a technician who sees only one")
	cmd.Flags().BoolVar(&tour, "tour", false, "show a service provider's morning, with customers, devices and history")
	cmd.AddCommand(
		demoCommand(a, &dir, "status", "Show the demo's machines", "warren demo status"),
		demoCommand(a, &dir, "stop", "Stop one machine of the demo, or all controllers", "warren demo stop controllers"),
		demoCommand(a, &dir, "start", "Start a stopped machine of the demo", "warren demo start controllers"),
		&cobra.Command{
			Use:     "env",
			Short:   "Print the setting that makes you the demo's technician",
			Example: "  eval \"$(warren demo env)\"",
			Args:    noArgs,
			RunE: func(cmd *cobra.Command, _ []string) error {
				s, err := reachDemo(cmd.Context(), dir, "status")
				if err != nil {
					return err
				}
				state := s.TechnicianState()
				if a.json {
					// JSON of demo env.
					return a.printJSON(map[string]string{"WARREN_STATE": state})
				}
				_, err = fmt.Fprintf(a.out, "export WARREN_STATE=%s\n", shellword.Quote(state))
				return err
			},
		},
	)
	return cmd
}

func mayRunDemo() error {
	if err := platform.MayBe("controller"); err != nil {
		return fault.Of(err).Try("warren demo on Linux: it runs three controllers")
	}
	return nil
}

// reachDemo is demo.Ask, which would advise starting a demo also where none can run.
func reachDemo(ctx context.Context, dir, command string) (demo.Status, error) {
	if err := mayRunDemo(); err != nil {
		return demo.Status{}, err
	}
	return demo.Ask(ctx, dir, command)
}

func demoCommand(a *app, dir *string, verb, short, example string) *cobra.Command {
	use, args := verb+" NAME", exactArgs("NAME")
	if verb == "status" {
		use = verb
		args = noArgs
	}
	return &cobra.Command{
		Use: use, Short: short, Example: "  " + example, Args: args,
		RunE: func(cmd *cobra.Command, args []string) error {
			command := verb
			if len(args) == 1 {
				command += " " + args[0]
			}
			return a.askDemo(cmd.Context(), *dir, command)
		},
	}
}

func (a *app) askDemo(ctx context.Context, dir, command string) error {
	s, err := reachDemo(ctx, dir, command)
	if err != nil {
		return err
	}
	if a.json {
		// JSON of demo status, demo start, demo stop.
		return a.printJSON(s)
	}
	return a.demoTable(s)
}

func (a *app) demoTable(s demo.Status) error {
	var rows [][]string
	for _, n := range s.Nodes {
		state := "stopped"
		if n.Running {
			state = fmt.Sprintf("running (%d)", n.PID)
		}
		rows = append(rows, []string{n.Name, n.Role, state, n.State})
	}
	return a.table([]string{"NAME", "ROLE", "STATE", "FOLDER"}, rows)
}

// demoDirFlag is what leads a command to this demo: nothing, unless it has a folder of its own.
func demoDirFlag(s demo.Status) string {
	if s.Dir == demo.DefaultDir() {
		return ""
	}
	return " --dir " + shellword.Quote(s.Dir)
}

// tryThis says what the demo is good for.
func (a *app) tryThis(s demo.Status) {
	if a.json {
		// JSON of demo: A node's `state` is its state folder. Only `demo --tour` prints `tour`.
		_ = a.printJSON(s)
		return
	}
	exe, folder := os.Args[0], demoDirFlag(s)
	a.say("")
	_ = a.demoTable(s)
	a.say("")
	a.say("Try this in another terminal:")
	a.say("")
	one, other := demo.TechnicianNode, demo.TechnicianNode // where there is no device
	kiosks := 0
	for _, n := range s.Nodes {
		if n.Role == "device" {
			kiosks++
			if one == demo.TechnicianNode {
				one = n.Name
			}
			other = n.Name
		}
	}
	a.say("  # act as the technician, who works from %s", demo.TechnicianNode)
	a.say("  eval \"$(%s demo env%s)\"", exe, folder)
	a.say("  # open the console in your browser")
	a.say("  %s console", exe)
	a.say("  # open a terminal on a device, through the mesh")
	a.say("  %s shell %s", exe, one)
	if err := demo.NoDesktop(); err != nil {
		a.say("  # view its desktop, after this: %s", err)
	} else {
		a.say("  # view its desktop")
	}
	a.say("  %s desktop %s", exe, one)
	a.say("  # see what it is, and what it is doing")
	a.say("  %s device %s; %s top %s", exe, one, exe, one)
	if one != demo.TechnicianNode {
		who := "all kiosks at once"
		selector := "tag:kiosk"
		if kiosks > 10 { // a job for so many needs a second admin
			who = "a kiosk"
			selector = one
		}
		a.say("  # run a command on %s, and see the scripts that come with warren", who)
		a.say("  %s run %s -- uptime; %s script list", exe, selector, exe)
	}
	a.say("  # see a branch office, and reach its printer (its web page is under Sites in the console)")
	a.say("  %s gateway sites; %s ping %s", exe, exe, demo.BranchHost)
	if demo.Polls {
		a.say("  # see what its gateway polls there without an agent, and poll the page now")
		a.say("  %s sources; %s sources test %s", exe, exe, demo.BranchSource)
		a.say("  # count its simulated sensors by firmware, and update the older ones")
		a.say("  %s sensors --count-by firmware; %s sensors update 'device.firmware == %q' --to %s", exe, exe, simulated.OlderFirmware, simulated.Firmware)
	}
	a.say("  # see the example register: what is due, and what stops without the fibre line")
	a.say("  %s due --within 90d; %s register show contracts 'Fibre line' --impact", exe, exe)
	a.say("  # see how ready the firm is for remote work, and which laptops it would have to buy")
	a.say("  %s report readiness; %s loans what-if --people 20", exe, exe)
	a.say("  # back up the log of %s to a store on hq-2, and have the store prove that it restores", one)
	a.say("  %s snapshots stores add nas --on hq-2 --dir %s", exe, shellword.Quote(filepath.Join(s.Dir, "store")))
	a.say("  %s snapshots plans add log %s --store nas --path %s", exe, one, shellword.Quote(filepath.Join(s.Dir, one+".log")))
	a.say("  %s snapshots take %s; %s snapshots verify %s; %s snapshots", exe, one, exe, one, exe)
	a.say("  # ask for help as the person at %s, and see the desk's queue and the continuity plan", one)
	a.say("  %s --state %s tickets ask 'The printer jams'; %s tickets; %s continuity", exe, shellword.Quote(filepath.Join(s.Dir, one)), exe, exe)
	if other != demo.TechnicianNode {
		a.say("  # see what is wrong: a certificate on %s expires soon", one)
		a.say("  %s alerts", exe)
		a.say("  # cause another alert, which takes about half a minute (start ends it)")
		a.say("  %s demo stop %s%s", exe, one, folder)
	}
	if slices.ContainsFunc(s.Nodes, func(n demo.Node) bool { return n.Name == demo.JuniorNode }) {
		a.say("  # see both customers, and then what a technician sees who works for only one")
		a.say("  %s customers; %s --state %s devices", exe, exe, shellword.Quote(filepath.Join(s.Dir, demo.JuniorNode)))
		a.say("  # preview a grant on your own machine, which no wildcard gives: it says whose key that hands over")
		a.say("  %s technicians grant %s --on %s --dry-run", exe, demo.JuniorNode, demo.TechnicianNode)
	}
	a.say("  # stop all controllers, then open a shell on %s: it needs none", other)
	a.say("  %s demo stop controllers%s", exe, folder)
	a.say("")
	a.say("For a service provider's morning, with customers and history, end this demo and run: %s demo --tour", exe)
	a.say("Ctrl-C ends the demo and deletes its files. Then run unset WARREN_STATE in the other terminal.")
}

// introduceTour prints the console's address, what is not real, and six things to try.
func (a *app) introduceTour(s demo.Status) {
	if a.json {
		// JSON of demo --tour: The command prints this once the tour is ready. `tour.console` is the
		// console's one-time address, and `tour.no_backup` says why the tour has no backup, or is empty.
		_ = a.printJSON(s)
		return
	}
	exe, folder := os.Args[0], demoDirFlag(s)
	a.say("")
	a.say("You are the technician of an IT service provider with two invented customers.")
	a.say("The machines are real nodes on this computer, and report its load, disks and")
	a.say("security; most alerts about those are switched off. The switch, the printer,")
	a.say("the sensors, the updates and the vulnerabilities are simulated, and all history is generated.")
	if s.Tour.NoBackup != "" {
		a.say("")
		a.say("The tour has no backup, because %s.", s.Tour.NoBackup)
	}
	a.say("")
	a.say("Open the console:")
	a.say("")
	fmt.Fprintf(a.out, "  %s\n", s.Tour.Console)
	a.say("")
	a.say("Try this:")
	a.say("")
	a.say("  1. Answer the ticket about the card terminal, or follow the alert to the")
	a.say("     printer. Its charts of 7 days show the toner run low.")
	a.say("  2. Under Customers, open Harbour Dental Practice and its report on last month.")
	a.say("  3. Under Devices, open dental-server, and then a terminal on it. Replay it")
	a.say("     afterwards under Remote access, Recordings.")
	a.say("  4. Stop a server, and watch the alert arrive within a minute:")
	a.say("     %s demo stop bakery-server%s", exe, folder)
	a.say("  5. Under Remote access, Quick support, make a link and open it as the guest.")
	a.say("     Your browser warns first, since the tour signs its own certificate.")
	a.say("  6. Under Automation, review the job that Ben has proposed, and sign it.")
	if s.Tour.NoBackup == "" {
		a.say("  7. Lose the practice's files, and back up again under Backups. The backup stays")
		a.say("     shrunk until you restore them or accept its size:")
		a.say("     rm %s/appointments-0*", shellword.Quote(filepath.Join(s.Dir, demo.TourFiles)))
	}
	a.say("")
	a.say("The address works once, within five minutes. For a new one, in another terminal:")
	a.say("  eval \"$(%s demo env%s)\"; %s console", exe, folder, exe)
	a.say("Ctrl-C ends the tour and deletes its files.")
}
