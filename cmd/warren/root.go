package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"warren/internal/shellword"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/platform"
)

// streams are a process's three files.
type streams struct {
	in  *os.File
	out io.Writer
	err io.Writer
}

func standard() streams { return streams{in: os.Stdin, out: os.Stdout, err: os.Stderr} }

// app is what every command shares: the global flags and the streams.
type app struct {
	streams
	root  *cobra.Command
	state string
	json  bool
	yes   bool
}

func newRoot(s streams) *cobra.Command {
	a := &app{streams: s}
	root := &cobra.Command{
		Use:   "warren",
		Short: "Monitor, manage and reach your machines, without a central server",
		Long: `warren monitors, patches and backs up your machines, watches the devices around
them, and opens their terminals and desktops. It needs no central server.`,
		Example: `  warren demo --tour        # try all of it on this machine
  warren init --name home   # create a mesh; then warren up and warren invite`,
		SilenceUsage:  true,
		SilenceErrors: true,
		Args:          noArgs,
		RunE:          func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	a.root = root
	root.SetIn(s.in)
	root.SetOut(s.out)
	root.SetErr(s.err)
	f := root.PersistentFlags()
	f.StringVar(&a.state, "state", "", "state folder (default $WARREN_STATE, "+string(platform.SystemDir())+", or the user's own)")
	f.BoolVar(&a.json, "json", false, "print JSON")
	f.BoolVarP(&a.yes, "yes", "y", false, "answer yes to every question")
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if unknown := strayCommand(cmd, err); unknown != nil {
			return unknown
		}
		var value *pflag.InvalidValueError
		if errors.As(err, &value) { // its own text is a Go parser's
			err = fmt.Errorf("invalid value %q for --%s", value.GetValue(), value.GetFlag().Name)
		}
		help := cmd.CommandPath()
		var unknown *pflag.NotExistError
		if errors.As(err, &unknown) {
			if cmd.Flags().Lookup("script") != nil && cmd.Flags().NArg() > 1 { // as in "run web ls -l"
				return fault.New(fault.Invalid, "%w", err).Try("-- before the command and its flags, or %s --help", help)
			}
			if command := otherFlags()[unknown.GetSpecifiedName()]; command != "" {
				help = root.Name() + " " + command
			}
		}
		return fault.New(fault.Invalid, "%w", err).Try("%s --help", help)
	})
	groups := allCommands(a)
	groups.addTo(root)
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		if cmd == root {
			return groups.writeDaily(cmd.OutOrStderr(), root)
		}
		_, err := io.WriteString(cmd.OutOrStderr(), usageText(cmd))
		return err
	})
	help := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if strayCommand(cmd, nil) == nil { // else run says what is wrong
			help(cmd, args)
		}
	})
	return root
}

// allCommands is the command list.
func allCommands(a *app) commandGroups {
	commands := func(all ...func(*app) *cobra.Command) []*cobra.Command {
		return mapped(all, func(newCommand func(*app) *cobra.Command) *cobra.Command { return newCommand(a) })
	}
	return commandGroups{{
		topic: "overview", title: "Overview",
		daily: commands(newConsole, newStatus),
		other: commands(newDemo),
	}, {
		topic: "tickets", title: "Tickets",
		daily: commands(newTickets),
	}, {
		topic: "monitoring", title: "Monitoring",
		daily: commands(newAlerts, newReport),
		other: commands(newTop, newQuery, newPosture, newStorage),
	}, {
		topic: "customers", title: "Customers",
		daily: commands(newCustomers),
	}, {
		topic: "devices", title: "Devices",
		daily: commands(newDevices, newDevice, newDiscover, newSources),
		other: commands(newSearches, newSensors, newVMs, newGateway, newPeers, newPing, newNames),
	}, {
		topic: "patches", title: "Patches",
		daily: commands(newPatches),
	}, {
		topic: "backups", title: "Backups",
		daily:   commands(newSnapshots),
		other:   commands(newContinuity),
		related: []string{"backup", "restore"},
	}, {
		topic: "remote-access", title: "Remote access",
		daily: commands(newShell, newDesktop, newCp, newForward),
		other: commands(newAssist, newSocks, newForwards, newProxy, newSSHConfig, newSessions),
	}, {
		topic: "automation", title: "Automation",
		daily: commands(newRun, newJob),
		other: commands(newScript, newService, newProcess, newReboot, newShutdown, newWake, newSoftware, newUpdate, newAPI),
	}, {
		topic: "register", title: "Register",
		daily: commands(newRegister, newDue),
		other: commands(newAssess, newLoans, newSecrets, newCrisis),
	}, {
		topic: "administration", title: "Administration",
		daily: commands(newInvite, newApprove, newPolicy),
		other: commands(newInvites, newPending, newReject, newTechnicians, newRevoke, newAudit, newControllers, newBackup, newRestore),
	}, {
		topic: "machine", title: "This machine",
		daily: commands(newInit, newJoin, newUp, newDoctor),
		other: commands(newDown, newLeave, newSharing, newInstall, newUninstall, newBundle, newUnlock, newLock, newVersion, newCompletion, newManual),
	}}
}

var errUnknownCommand = errors.New("unknown command")

func unknownCommand(cmd *cobra.Command, word string) error {
	err := fault.New(fault.Invalid, "%w %q", errUnknownCommand, word)
	if command := otherWords()[word]; command != "" && !cmd.HasParent() {
		return err.Try("%s %s", cmd.CommandPath(), command)
	}
	return err.Try("%s %s", cmd.CommandPath(), cmp.Or(nearestCommand(cmd, word), "--help"))
}

// nearestCommand is the nearest subcommand that word may stand for, if any.
func nearestCommand(cmd *cobra.Command, word string) string {
	// A short word is two letters away from almost any other.
	for distance := range min(2, max(0, len(word)-3)) + 1 {
		cmd.SuggestionsMinimumDistance = distance
		if near := cmd.SuggestionsFor(word); len(near) > 0 {
			return near[0]
		}
	}
	return ""
}

// strayCommand is the error for an unknown command among the words that were read before
// a flag stopped the parser, or nil. The flag may be right for the command that was meant.
func strayCommand(cmd *cobra.Command, flagErr error) error {
	args := cmd.Flags().Args()
	if len(args) == 0 || !cmd.HasSubCommands() {
		return nil
	}
	if err := cmd.ValidateArgs(args); errors.Is(err, errUnknownCommand) {
		return err
	}
	// The word may be an argument of cmd, but then a subcommand's flag is out of place.
	unknown, ok := errors.AsType[*pflag.NotExistError](flagErr)
	if !ok {
		return nil
	}
	var either error
	for _, sub := range cmd.Commands() {
		switch {
		case sub.Flag(unknown.GetSpecifiedName()) == nil:
		case sub.Name() == nearestCommand(cmd, args[0]):
			return unknownCommand(cmd, args[0])
		case either == nil:
			either = fault.New(fault.Invalid, "%w %q, or %w", errUnknownCommand, args[0], flagErr).Try("%s --help", sub.CommandPath())
		}
	}
	return either
}

// otherWords are what people from elsewhere type for our commands.
func otherWords() map[string]string {
	return map[string]string{
		"ssh": "shell", "exec": "shell", "connect": "shell", "terminal": "shell", "vnc": "desktop", "rdp": "desktop", "screen": "desktop",
		"ls": "devices", "list": "devices", "machines": "devices", "nodes": "devices", "users": "technicians", "start": "up", "stop": "down",
		"logs": "audit", "log": "audit", "acl": "policy", "rm": "revoke", "remove": "revoke", "delete": "revoke", "accept": "approve",
		"deny": "reject", "web": "console", "ui": "console", "logout": "leave", "add": "invite", "scp": "cp", "copy": "cp",
		"routes": "gateway routes", "sites": "gateway sites", "adopt": "gateway adopt", "exit-node": "gateway exit", "dns": "names",
		"upgrade": "update", "self-update": "update", "backups": "snapshots", "import": "register import", "assets": "register",
		"desk": "tickets", "helpdesk": "tickets", "help-desk": "tickets", "updates": "patches", "passwords": "secrets",
	}
}

// otherFlags maps flags of Tailscale to the commands that do their job.
func otherFlags() map[string]string {
	return map[string]string{"advertise-routes": "gateway routes add", "advertise-exit-node": "gateway exit enable", "exit-node": "gateway exit use"}
}

// exactArgs is cobra.ExactArgs in our words.
func exactArgs(names ...string) cobra.PositionalArgs { return upTo(len(names), names...) }

// upTo wants the named arguments and takes most in all.
func upTo(most int, names ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < len(names):
			return fault.New(fault.Invalid, "%s is missing", names[len(args)]).Try("%s --help", cmd.CommandPath())
		case len(args) > most && cmd.HasSubCommands() && (most == 0 || nearestCommand(cmd, args[0]) != ""):
			return unknownCommand(cmd, args[0])
		case len(args) > most && cmd.HasSubCommands():
			return fault.New(fault.Invalid, "%w %q, or unexpected argument %q", errUnknownCommand, args[0], args[most]).Try("%s --help", cmd.CommandPath())
		case len(args) > most:
			return fault.New(fault.Invalid, "unexpected argument %q", args[most]).Try("%s --help", cmd.CommandPath())
		}
		return nil
	}
}

func noArgs(cmd *cobra.Command, args []string) error { return exactArgs()(cmd, args) }

// self is this program as the person has to call it again: without sudo, or
// without the flag, another state folder would be meant.
func (a *app) self() string {
	s := "warren"
	if os.Geteuid() == 0 && os.Getenv("SUDO_UID") != "" {
		s = "sudo " + s
	}
	if a.state != "" {
		s += " --state " + shellword.Quote(a.state)
	}
	return s
}

// dir is the state folder the flags name; it need not exist.
func (a *app) dir() (platform.Dir, error) { return platform.StateDir(a.state) }

// local is a client of the running node.
func (a *app) local() (*client.Local, error) {
	d, err := a.dir()
	if err != nil {
		return nil, err
	}
	return a.askingForKey(client.NewLocal(d)), nil
}

// asking is a command that asks the running node.
func (a *app) asking(ask func(ctx context.Context, c *client.Local, args []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		c, err := a.local()
		if err != nil {
			return err
		}
		defer c.Close()
		return a.orWaiting(cmd.Context(), c, ask(cmd.Context(), c, args))
	}
}

// interactive reports whether a person can be asked.
func (a *app) interactive() bool {
	return a.in != nil && term.IsTerminal(int(a.in.Fd()))
}

// badFlag is the error of a flag's value.
func badFlag(name, value, want string) *fault.Error {
	return fault.New(fault.Invalid, "--%s %.60q is not %s", name, value, want)
}
