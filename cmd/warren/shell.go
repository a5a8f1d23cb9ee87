package main

import (
	"context"
	"math"
	"os"
	"os/user"
	"strings"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/shellword"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/platform"
)

// lost is the exit code where a running session broke off.
const lost = exitCode(255)

type shellFlags struct {
	user    string
	tty     bool
	noInput bool
	list    bool
	resume  string
	reason  string
	via     string
	// transport is empty for the default.
	transport string
}

func newShell(a *app) *cobra.Command {
	var f shellFlags
	cmd := &cobra.Command{
		Use:   "shell DEVICE [--user U] [-t] [-n] [--reason TEXT] [-- CMD ARG...]",
		Short: "Open a terminal on a device, or run one command there",
		Long: `Open a terminal on a device, or run one command there.

A terminal reconnects by itself after a lost connection or a restart of either
node. At the start of a line, ~. ends it and ~& detaches from it. The device
keeps a detached terminal for 24 hours: --list shows yours, and --resume
continues one. With these two flags DEVICE is optional.

A command runs with exactly the arguments you give, without a shell in between:
for pipes, && or wildcards use sh -c. It gets no terminal unless you add -t, and
reads your standard input: in a loop add -n, or the first device takes the rest
of the list. The exit code is the command's own, or 255 if the connection was
lost. A second Ctrl-C ends a command that ignores the first.

A terminal travels over WebRTC and a command without one over TCP, both inside
the tunnel. --transport chooses the other.

--via reaches a device whose default route, DNS or proxy is broken through a
neighbour: a managed machine of the same customer in the same LAN. You need the
right to open a terminal on both. The neighbour sees only ciphertext.

On Windows, --user is root for SYSTEM, or somebody who is logged in. A terminal
runs PowerShell, and cmd /c takes the place of sh -c.

DEVICE may be an adopted host, such as nas.paris. Your own ssh then logs in
through a gateway, with your keys and known hosts, and does not reconnect.`,
		Example: "  warren shell web-1\n  warren shell web-1 --user deploy\n  warren shell web-1 -- uptime\n" +
			"  warren shell web-1 -- sh -c 'cd /tmp && ls'\n  while read d; do warren shell -n $d -- uptime; done < names\n" +
			"  warren shell --list\n  warren shell web-1 --resume 1a2b3c4d\n  warren shell web-1 --via web-2",
		Args:              f.checkArgs,
		ValidArgsFunction: a.withHosts(a.completeArgs(devices)),

		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkReason(f.reason); err != nil {
				return err
			}
			if cmd.Flags().Changed("transport") && f.transport != client.WebRTC && f.transport != client.TCP {
				return fault.New(fault.Invalid, "there is no transport %.40q", f.transport).Try("--transport webrtc, or tcp")
			}
			device, argv := deviceAndCommand(args)
			if cmd.Flags().Changed("via") && (f.via == "" || device == "") {
				return fault.New(fault.Invalid, "--via needs a device and its neighbour").Try("warren shell DEVICE --via NEIGHBOUR")
			}
			if name, rest, as := strings.Cut(device, "@"); as && name != "" && rest != "" {
				f.user = name
				return fault.New(fault.NotFound, "no device %q in this mesh; use --user for the user on the device", device).Try("%s", f.again(rest, argv))
			}
			if len(argv) > 0 && cmd.ArgsLenAtDash() != 1 {
				return fault.New(fault.Invalid, "unexpected argument %q", argv[0]).Try("%s", f.again(device, argv))
			}
			return a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
				if f.list {
					return a.listTerminals(ctx, c, device, f.via)
				}
				return a.shell(ctx, c, device, argv, f)
			})(cmd, args)
		},
	}
	cmd.Flags().StringVarP(&f.user, "user", "u", "", "user on the device (default: your user name here)")
	cmd.Flags().BoolVarP(&f.tty, "tty", "t", false, "give the command a terminal")
	cmd.Flags().BoolVarP(&f.noInput, "no-input", "n", false, "send no input")
	cmd.Flags().StringVar(&f.resume, "resume", "", "resume the terminal with this `ID`; its beginning is enough")
	_ = cmd.RegisterFlagCompletionFunc("resume", a.completeTerminals) // the flag is there
	cmd.Flags().BoolVar(&f.list, "list", false, "list the terminals that you can resume")
	cmd.Flags().StringVar(&f.reason, "reason", "", "reason, recorded on the device")
	cmd.Flags().StringVar(&f.transport, "transport", "", "webrtc or tcp (default: webrtc for terminals)")
	_ = cmd.RegisterFlagCompletionFunc("transport", cobra.FixedCompletions([]string{client.WebRTC, client.TCP}, cobra.ShellCompDirectiveNoFileComp))
	cmd.Flags().StringVar(&f.via, "via", "", "reach the device through this `NEIGHBOUR` in its LAN")
	_ = cmd.RegisterFlagCompletionFunc("via", func(cmd *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
		return a.completeArgs(devices)(cmd, nil, typed)
	})
	return cmd
}

func (f *shellFlags) checkArgs(cmd *cobra.Command, args []string) error {
	resume := cmd.Flags().Changed("resume")
	switch {
	case !resume && !f.list:
		return upTo(math.MaxInt, "DEVICE")(cmd, args)
	case resume && f.list:
		return fault.New(fault.Invalid, "--list and --resume cannot be combined")
	case resume && f.resume == "":
		return fault.New(fault.Invalid, "--resume needs the ID of a terminal").Try("warren shell --list")
	case len(args) > 1 || cmd.ArgsLenAtDash() == 0:
		return fault.New(fault.Invalid, "--list and --resume take no command")
	}
	return nil
}

func deviceAndCommand(args []string) (device string, argv []string) {
	if len(args) == 0 {
		return "", nil
	}
	return args[0], args[1:]
}

// again is how a person types what was meant.
func (f shellFlags) again(device string, argv []string) string {
	words := []string{"warren", "shell", shellword.Quote(device)}
	if f.user != "" {
		words = append(words, "--user", shellword.Quote(f.user))
	}
	if f.via != "" {
		words = append(words, "--via", shellword.Quote(f.via))
	}
	if f.tty {
		words = append(words, "-t")
	}
	if f.noInput {
		words = append(words, "-n")
	}
	if len(argv) > 0 {
		words = append(words, "--")
	}
	if isLine(argv) {
		words = append(words, "sh", "-c")
	}
	for _, word := range argv {
		words = append(words, shellword.Quote(word))
	}
	return strings.Join(words, " ")
}

// isLine tells a line for a shell from the name of a program.
func isLine(argv []string) bool {
	return len(argv) == 1 && strings.ContainsAny(argv[0], " \t\n;&|<>$`*?")
}

func (a *app) shell(ctx context.Context, c *client.Local, device string, argv []string, f shellFlags) (err error) {
	open := &warrenv1.ShellOpen{
		Device: device, User: f.user, Argv: argv, Reason: f.reason, Environment: environment(), Transport: f.transport, Via: f.via,
		Terminal: f.tty || len(argv) == 0 && a.interactive() && !f.noInput,
	}
	if f.resume != "" {
		held, err := findTerminal(ctx, c, device, f.via, f.resume)
		if err != nil {
			return err
		}
		if f.user != "" && f.user != held.GetOsUser() {
			return fault.New(fault.Denied, "terminal %s runs as %q, not as %q", short(held.GetId()), held.GetOsUser(), f.user).Try("again without --user")
		}
		open.Device = held.GetDevice()
		open.User = held.GetOsUser()
		open.Terminal = true
		open.Resume = &warrenv1.ShellResume{Terminal: held.GetId()}
	}
	if open.GetUser() == "" {
		if open.User, err = currentUser(); err != nil {
			return err
		}
	}
	if err := unlockFirst(ctx, c); err != nil {
		return err
	}
	if host, err := c.FindHost(ctx, open.GetDevice()); err != nil {
		return err
	} else if host != nil && f.via == "" { // the node refuses --via for a host
		f.user = open.GetUser()
		return a.hostShell(ctx, c, host, argv, f)
	}
	if open.GetTerminal() {
		open.Hold = true
		open.Term = os.Getenv("TERM")
		open.Window = a.window()
	}
	t := &localTerminal{app: a, open: open, raw: open.GetTerminal() && a.interactive() && !f.noInput, noInput: f.noInput}
	return t.run(ctx, c)
}

// currentUser is the user on a device where none is named.
func currentUser() (string, error) {
	u, err := user.Current()
	if err != nil {
		return "", fault.New(fault.Internal, "cannot find your user name: %w", err).Try("--user NAME")
	}
	return platform.LoginName(u), nil
}

// environment is what a session may inherit.
func environment() map[string]string {
	env := map[string]string{}
	for _, kv := range os.Environ() {
		k, v, _ := strings.Cut(kv, "=")
		if k == "LANG" || k == "COLORTERM" || strings.HasPrefix(k, "LC_") {
			env[k] = v
		}
	}
	return env
}
