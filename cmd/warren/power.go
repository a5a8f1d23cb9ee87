package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	jobv1 "warren/api/warren/job/v1"
	"warren/node/fault"
)

const noticeHelp = `Whoever is logged in is warned on their terminals and desktops. Without --delay
they have a minute, and a machine that nobody is logged in to goes down at once.
Ctrl-C or warren job cancel during the delay calls it off. Since systemd 257 a
program can inhibit shutting down. The job then fails, unless you give --force.

Servers without an agent (redfish and ipmi sources) are included by name, or with
--agentless. Nobody on them is warned, and they are done once their management
controller has taken the command. So are virtual machines (aws, vsphere and
proxmox sources), through their provider.

SELECTOR, output and exit codes are those of warren run.`

func newReboot(a *app) *cobra.Command {
	return powerCommand(a, "power.reboot", &cobra.Command{
		Use:   "reboot SELECTOR... [--delay D] [--message TEXT] [--force]",
		Short: "Reboot machines, and wait until they are back",
		Long: `Reboot the machines of a selector. It asks first. A machine is done only once it
is back, so with --canary or --stop-at one that stays away stops the others.
A server without an agent gets a hard reset, which also restarts one that hangs.

` + noticeHelp,
		Example: `  warren reboot web-1
  warren reboot tag:desk --delay 10m --message 'Please save your work.'
  warren reboot desk-7 --force
  warren reboot tag:rack-2 --agentless --canary 1
  warren reboot device.reboot_required --parallel 1 --stop-at 1 --at 03:00`,
	})
}

func newShutdown(a *app) *cobra.Command {
	return powerCommand(a, "power.shutdown", &cobra.Command{
		Use:   "shutdown SELECTOR... [--delay D] [--message TEXT] [--force]",
		Short: "Power machines off",
		Long: `Power off the machines of a selector. It asks first. Each reports that it is done,
and goes down 20 seconds later. warren wake can switch it on again if another
machine in its LAN stays on. A server without an agent has its power button
pressed, so that it shuts down in order; with --force its power is cut.

` + noticeHelp,
		Example: "  warren shutdown till-3\n  warren shutdown tag:classroom --delay 5m --every '0 19 * * *'",
	})
}

func powerCommand(a *app, name string, cmd *cobra.Command) *cobra.Command {
	var delay span
	var message string
	var force bool
	v := &actionCommand{action: name, flags: actFlags{destructive: true}}
	v.prepare = func(action *jobv1.Action) error {
		if message != "" {
			action.Options["message"] = message
		}
		if force {
			action.Options["force"] = "true"
		}
		switch limited := cmd.Flags().Changed("timeout"); {
		case !cmd.Flags().Changed("delay"):
			return nil
		case delay < 0 || time.Duration(delay) > 24*time.Hour:
			return fault.New(fault.Invalid, "--delay must be between 0s and 24h").Try("--at, for a later time")
		case limited && v.flags.timeout <= delay:
			return fault.New(fault.Invalid, "--timeout would end the job during its --delay").Try("a longer --timeout, or none")
		case !limited:
			v.flags.timeout = delay + span(time.Hour)
		}
		action.Options["delay"] = fmt.Sprint(wholeSeconds(delay))
		return nil
	}
	cmd.Flags().Var(&delay, "delay", "how long people have after the warning (default 1m if somebody is logged in)")
	cmd.Flags().StringVar(&message, "message", "", "add this line to the warning")
	cmd.Flags().BoolVar(&force, "force", false, "go ahead although a program inhibits shutting down")
	addAgentless(cmd, &v.flags.agentless)
	return v.attach(a, cmd)
}
