package main

import (
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	jobv1 "warren/api/warren/job/v1"
	"warren/node/fault"
)

const deviceJobHelp = `SELECTOR is a device, a source, tag:T, site:S, customer:C, a saved search or a
CEL expression. It takes only the devices that can do the work. You need the
grant run on their source. The exit code is 1 if the job has failed or was
refused anywhere, and 0 also where it goes on for devices that it waits for.`

// deviceCommand is a command that has the pollers of sensors or virtual machines do one action.
type deviceCommand struct {
	action, class string
	// pairs tells that KEY=VALUE follows the selector, and standing that the job can last.
	pairs, standing bool
	// prepare, if set, completes the action from the command's own flags.
	prepare func(*jobv1.Action) error
	flags   actFlags
}

// attach makes cmd run the action.
func (v *deviceCommand) attach(a *app, cmd *cobra.Command) *cobra.Command {
	k := jobKindFlags{action: v.action}
	cmd.Args = cobra.ArbitraryArgs
	cmd.ValidArgsFunction = a.completeClass(v.class)
	cmd.DisableFlagsInUseLine = true
	cmd.Long += "\n\n" + deviceJobHelp
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		selector := args
		action := &jobv1.Action{Name: v.action, Options: map[string]string{}}
		if v.pairs {
			selector, action.Args = splitPairs(args, cmd.ArgsLenAtDash())
		}
		if i := slices.IndexFunc(action.Args, func(pair string) bool { return strings.HasPrefix(pair, "device.") }); i >= 0 {
			return fault.New(fault.Invalid, "%.80q is neither a selector nor KEY=VALUE", action.Args[i]).Try("== to compare, or the key without device. to set it")
		}
		if len(selector) == 0 {
			return fault.New(fault.Invalid, "SELECTOR is missing").Try("%s --help", cmd.CommandPath())
		}
		if err := k.apply(cmd, &v.flags); err != nil {
			return err
		}
		if v.prepare != nil {
			if err := v.prepare(action); err != nil {
				return err
			}
		}
		return a.act(cmd, selector, &jobv1.Work{What: &jobv1.Work_Action{Action: action}}, &v.flags)
	}
	v.flags.add(cmd)
	meaningless := []string{"user", "every"}
	if v.standing {
		k.addTrigger(cmd)
	} else {
		meaningless = append(meaningless, "continuous")
	}
	for _, name := range meaningless {
		cmd.Flags().Lookup(name).Hidden = true
	}
	return cmd
}

// splitPairs tells the words of a selector from KEY=VALUE. An expression has = only after
// an operator or a quote, or as ==. All words from dash on are pairs, unless it is negative.
func splitPairs(args []string, dash int) (selector, pairs []string) {
	pair := regexp.MustCompile(`^[^=<>!"'()]*=($|[^=])`)
	for i, word := range args {
		if dash >= 0 && i >= dash || pair.MatchString(word) {
			pairs = append(pairs, word)
		} else {
			selector = append(selector, word)
		}
	}
	return selector, pairs
}

func newSensorsSet(a *app) *cobra.Command {
	v := &deviceCommand{action: "sensor.set", class: "sensor", pairs: true, standing: true}
	v.prepare = func(action *jobv1.Action) error {
		if len(action.GetArgs()) == 0 {
			return fault.New(fault.Invalid, "KEY=VALUE is missing").Try("warren sensors set SELECTOR interval=60")
		}
		return nil
	}
	return v.attach(a, &cobra.Command{
		Use:   "set SELECTOR... KEY=VALUE...",
		Short: "Send settings to sensors",
		Long: `Send settings to sensors, and remember them as what was asked for. A sensor is
done once the broker has taken the message. One that keeps reporting another
value has drifted, which --continuous --on-alert SensorDrift corrects.

KEY= withdraws what was asked for. The key area says where sensors are, and is
not sent to them.`,
		Example: `  warren sensors set site:plant interval=60
  warren sensors set 'device.name.startsWith("roof-")' area=roof
  warren sensors set true interval=60 --continuous --on-alert SensorDrift`,
	})
}

func newSensorsUpdate(a *app) *cobra.Command {
	var version, url string
	v := &deviceCommand{action: "sensor.update", class: "sensor", standing: true}
	cmd := &cobra.Command{
		Use:   "update SELECTOR... --to VERSION [--url URL]",
		Short: "Update the firmware of sensors",
		Long: `Have sensors install a firmware. A sensor is done only when it reports that
version, and one that sleeps gets the command when it wakes.

The controllers keep the job, and this command follows it until it ends or only
waits for sensors that sleep. Ctrl-C leaves it running; warren job cancel ends
it. With --continuous each sensor that matches later is updated too, once.`,
		Example: `  warren sensors update 'device.firmware == "1.4.2"' --to 1.5.0 --canary 1
  warren sensors update site:plant --to 1.5.0 --rings 10%,50% --stop-at 5%
  warren sensors update 'device.model == "TH-2"' --to 1.5.0 --continuous`,
	}
	v.prepare = func(action *jobv1.Action) error {
		action.Args = []string{version}
		if version == "" {
			return fault.New(fault.Invalid, "--to is missing").Try("--to VERSION, as the sensors will report it")
		}
		if cmd.Flags().Changed("url") {
			action.Options["url"] = url
		}
		return nil
	}
	cmd.Flags().StringVar(&version, "to", "", "the `VERSION` that the sensors have to report")
	cmd.Flags().StringVar(&url, "url", "", "where the sensors fetch the firmware, if their dialect takes a `URL`")
	v.attach(a, cmd).Flags().Lookup("timeout").Usage = "how long a sensor has to report the version (default 26h)"
	return cmd
}

func newSensorsForget(a *app) *cobra.Command {
	v := &deviceCommand{action: "sensor.forget", class: "sensor"}
	return v.attach(a, &cobra.Command{
		Use:   "forget SELECTOR...",
		Short: "Take sensors off the lists",
		Long: `Take sensors off all lists, with their alerts and the settings that were asked
for. It asks first. Nothing is sent, and a sensor that is heard again returns.`,
		Example: `  warren sensors forget old-door.plant
  warren sensors forget 'device.state == "offline" && device.area == "annex"'`,
	})
}
