package main

import "github.com/spf13/cobra"

func newService(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "service",
		Short: "Start, stop, restart, enable or disable services on machines",
		Long: `Change services of systemd or Windows on the machines of a selector, and show
their state afterwards. This needs the grant run as root.

On Windows, give a service's name, such as Spooler, not its display name.
warren device DEVICE --services lists the names.`,
		Example: "  warren service restart tag:web -- nginx\n  warren service disable site:Bern -- cups cups.socket",
		Args:    noArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	for _, s := range []struct {
		verb, short, more string
		destructive       bool
	}{
		{"start", "Start services", "One that has failed a second later counts as a failure.", false},
		{"stop", "Stop services", "They start again at the next boot if they are enabled. It asks first.", true},
		{"restart", "Restart services", "One that has failed a second later counts as a failure. It asks first.", true},
		{"enable", "Have services start at boot", "This does not start them now.", false},
		{"disable", "Keep services from starting at boot", "This does not stop them now. It asks first.", true},
	} {
		v := &actionCommand{action: "service." + s.verb, operand: "NAME", flags: actFlags{destructive: s.destructive}}
		cmd.AddCommand(v.attach(a, &cobra.Command{
			Use:   s.verb + " SELECTOR... -- NAME...",
			Short: s.short,
			Long: s.short + " on the machines of a selector.\n" + s.more + `

NAME is a service of systemd, or a unit that ends in .socket, .timer or .path.
On Windows it is a service's name, such as Spooler, not its display name.
SELECTOR, output and exit codes are those of warren run.`,
			Example: "  warren service " + s.verb + " web-1 -- nginx\n  warren service " + s.verb + " tag:web --canary 1 -- nginx php8.2-fpm",
		}))
	}
	return cmd
}
