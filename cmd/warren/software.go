package main

import (
	"strings"

	"github.com/spf13/cobra"

	jobv1 "warren/api/warren/job/v1"
	"warren/internal/shellword"
	"warren/node/fault"
)

func newSoftware(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "software",
		Short: "Install and remove packages on machines",
		Long: `Install and remove packages with each machine's own package manager: apt, dnf,
zypper, apk or pacman. Windows machines take MSIs, and packages of Chocolatey or
winget. A machine on which all is as asked is left alone.`,
		Example: "  warren software install tag:kiosk -- htop vim\n  warren software remove web-1 -- telnet",
		Args:    noArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(
		a.softwareCommand("software.install", &cobra.Command{
			Use:   "install SELECTOR... -- PACKAGE...",
			Short: "Install packages where they are missing",
			Long: `Install packages where they are missing. PACKAGE is a name, or NAME=VERSION for
exactly that version, even if it is older than the installed one.

On Windows, PACKAGE may be an MSI: its path on the machine, or an https URL or a
path on a share with #sha256=HASH behind it. A name goes to Chocolatey where that
is installed, else to winget; choco:NAME and winget:ID choose. warren does not
restart the machine, and says when it needs a reboot.

With --continuous and --every, the job holds a list of packages that every
matching machine shall have, including machines that join later.`,
			Example: `  warren software install web-1 web-2 -- nginx
  warren software install tag:kiosk --continuous --every @daily --name kiosk-tools -- htop vim
  warren software install tag:desk --property SERVER=print-1 -- 'C:\Windows\Temp\app.msi'
  warren software install tag:desk -- winget:Mozilla.Firefox`,
		}),
		a.softwareCommand("software.remove", &cobra.Command{
			Use:   "remove SELECTOR... -- PACKAGE...",
			Short: "Remove packages where they are installed",
			Long: `Remove packages where they are installed, and keep their configuration. A machine
refuses if other packages would have to go too, unless you name those as well.
warren, the running kernel and essential packages are never removed.

On Windows, PACKAGE is a program's name as warren device --packages shows it, or a
package of Chocolatey. A program without a silent uninstaller is refused.`,
			Example: `  warren software remove tag:server -- telnet rsh-client
  warren software remove tag:desk -- '7-Zip 24.08 (x64 edition)'`,
		}))
	return cmd
}

func (a *app) softwareCommand(action string, cmd *cobra.Command) *cobra.Command {
	flags := actFlags{destructive: action == "software.remove"}
	flags.add(cmd)
	var properties []string
	if action == "software.install" {
		cmd.Flags().StringArrayVar(&properties, "property", nil, "give the MSIs the property `NAME=VALUE`, which all who may read the job see; may be repeated")
	}
	cmd.ValidArgsFunction = a.completeSelector
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		switch dash := cmd.ArgsLenAtDash(); {
		case len(args) == 0 || dash == 0:
			return fault.New(fault.Invalid, "SELECTOR is missing").Try("%s --help", cmd.CommandPath())
		case dash < 0 || dash == len(args):
			return fault.New(fault.Invalid, "PACKAGE is missing: packages come after --").Try("%s %s -- PACKAGE", cmd.CommandPath(), shellword.Quote(args[0]))
		}
		return nil
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		dash := cmd.ArgsLenAtDash()
		options := map[string]string{}
		for _, property := range properties {
			name, value, ok := strings.Cut(property, "=")
			if !ok {
				return fault.New(fault.Invalid, "the property %.70q has no value", property).Try("--property NAME=VALUE")
			}
			options[name] = value
		}
		return a.act(cmd, args[:dash], &jobv1.Work{What: &jobv1.Work_Action{Action: &jobv1.Action{Name: action, Args: args[dash:], Options: options}}}, &flags)
	}
	return cmd
}
