package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/node/client"
	"warren/node/fault"
)

// sourceFlags holds the flags that sources add and sources set share.
type sourceFlags struct {
	cmd                        *cobra.Command
	pollers, tags              []string
	site, customer, secretFile string
	every                      span
	dry                        bool
}

func (a *app) sourceFlags(cmd *cobra.Command, tagHelp string) *sourceFlags {
	s, f := &sourceFlags{cmd: cmd}, cmd.Flags()
	f.StringSliceVar(&s.pollers, "poller", nil, "a managed Linux member that polls it; of several, one polls at a time (default: the site's gateways)")
	f.StringVar(&s.site, "site", "", "where the device is")
	f.StringVar(&s.customer, "customer", "", "whose device it is")
	f.StringSliceVar(&s.tags, "tag", nil, tagHelp)
	f.Var(&s.every, "every", "how often to poll (default 1m)")
	f.StringVar(&s.secretFile, "secret-file", "", "a file with the community, password or token; - is standard input")
	f.BoolVar(&s.dry, "dry-run", false, "check everything, and store nothing")
	a.completeFlag(cmd, "poller", devices)
	a.completeFlag(cmd, "tag", tags)
	// Each kind's options are flags, which "sources kinds" describes.
	for _, kind := range client.SourceKinds() {
		for _, o := range kind.GetOptions() {
			switch name := o.GetName(); {
			case f.Lookup(name) != nil:
				continue
			case o.GetType() == agentlessv1.OptionType_OPTION_TYPE_FLAG:
				f.Bool(name, false, o.GetHelp())
			default:
				f.StringArray(name, nil, o.GetHelp())
			}
			f.Lookup(o.GetName()).Hidden = true
			f.Lookup(o.GetName()).Annotations = map[string][]string{optionType: {o.GetType().String()}}
		}
	}
	return s
}

// optionType annotates the flags that are options of some kind.
const optionType = "option"

// apply writes the flags that were given into a request.
func (s *sourceFlags) apply(a *app, req *agentlessv1.SaveRequest) (err error) {
	f := s.cmd.Flags()
	source := req.GetSource()
	if f.Changed("poller") {
		source.Pollers = s.pollers
	}
	if f.Changed("site") {
		source.Site = s.site
	}
	if f.Changed("customer") {
		source.Customer = s.customer
	}
	if f.Changed("every") { // the node refuses both ends of the range
		source.EveryMs = uint32(min(max(time.Duration(s.every).Milliseconds(), 1), math.MaxUint32))
	}
	for _, tag := range s.tags {
		if name, remove := strings.CutPrefix(tag, "-"); remove {
			source.Tags = slices.DeleteFunc(source.Tags, func(t string) bool { return t == name })
		} else {
			source.Tags = append(source.Tags, strings.TrimPrefix(tag, "+"))
		}
	}
	req.DryRun = s.dry
	if f.Changed("secret-file") {
		if req.Secret, err = a.readSecret(s.secretFile); err != nil {
			return err
		}
	}
	return s.applyOptions(a, source)
}

func (s *sourceFlags) applyOptions(a *app, source *agentlessv1.Source) (err error) {
	f := s.cmd.Flags()
	if source.Options == nil {
		source.Options = map[string]string{}
	}
	f.Visit(func(flag *pflag.Flag) {
		kind := flag.Annotations[optionType]
		values, _ := f.GetStringArray(flag.Name) // a flag without a value has none
		value := strings.Join(values, "\n")
		switch {
		case kind == nil:
			return
		case kind[0] == agentlessv1.OptionType_OPTION_TYPE_FLAG.String():
			value = strings.TrimSuffix(flag.Value.String(), "false")
		case kind[0] == agentlessv1.OptionType_OPTION_TYPE_FILE.String() && value != "":
			text, unread := a.readSettings(value)
			value = string(text)
			err = cmp.Or(err, unread)
		}
		source.Options[flag.Name] = value
	})
	return err
}

// readSecret is readSecretText for a secret of which the line ends are no part.
func (a *app) readSecret(file string) ([]byte, error) {
	text, err := a.readSecretText(file)
	return withoutLastLineEnd(text), err
}

// withoutLastLineEnd also makes the other line ends LF.
func withoutLastLineEnd(text []byte) []byte {
	return bytes.TrimSuffix(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), []byte("\n"))
}

// saveSource stores a source, and asks for its secret where that is needed and somebody is there.
func (a *app) saveSource(ctx context.Context, c *client.Local, req *agentlessv1.SaveRequest, did string) error {
	status, err := c.Sources.Save(ctx, req)
	lacksSecret := err != nil && fault.Of(err).Reason == client.SecretNeeded && req.Secret == nil
	if lacksSecret && a.interactive() {
		if req.Secret, err = a.askSecret(client.SourceKind(req.GetSource().GetKind())); err == nil {
			status, err = c.Sources.Save(ctx, req)
		}
	}
	if err != nil {
		return err
	}
	s := sourceOf(status)
	who := strings.Join(s.Pollers, " or ")
	switch {
	case a.json:
		// JSON of sources add, sources set.
		return a.printJSON(changedSourceJSON{s, req.GetDryRun(), status.GetUnchanged()})
	case status.GetUnchanged():
		a.say("Nothing changes: %s polls %s every %s.", who, s.Name, s.Every)
	case req.GetDryRun():
		a.say("%s would poll %s every %s. Nothing was stored.", who, s.Name, s.Every)
	default:
		a.say("%s %s. %s polls it every %s.\nTo see what it finds: warren sources test %s", did, s.Name, who, s.Every, s.Name)
		if hasDeviceSet(s.Kind) {
			a.say("Its devices: warren devices 'device.source == %q'", s.Name)
		}
		a.sayLackingRules(ctx, c, true)
	}
	return nil
}

func (a *app) askSecret(kind *agentlessv1.Kind) ([]byte, error) {
	fmt.Fprintf(a.err, "Secret (%s): ", kind.GetSecret())
	defer fmt.Fprintln(a.err)
	text, err := a.unseenText()
	return bytes.TrimSuffix(text, []byte("\n")), err
}

func newSourcesAdd(a *app) *cobra.Command {
	var test bool
	cmd := &cobra.Command{
		Use:   "add KIND NAME TARGET",
		Short: "Poll a switch, printer, server, service, broker or cloud",
		Long: `Add a source, which is then a device called NAME. The sensors of a broker and the
virtual machines of a cloud or hypervisor are devices called LABEL.NAME. The secret
is sealed to the pollers, and can be used for this target alone. For admins and
managers.

` + kindsHelp(),
		Example: `  warren sources add snmp core-switch 10.1.0.2 --site Paris --secret-file community.txt
  warren sources add http shop https://shop.example.com/ --poller hq-1 --poller hq-2
  warren sources add redfish db-bmc https://10.1.0.9 --site Paris --username monitor --insecure
  warren sources add mqtt plant mqtt://10.1.0.5 --site Paris --topic 'sensors/+/state'
  warren sources add aws prod eu-west-1 --poller hq-1 --secret-file credentials`,
		Args:              exactArgs("KIND", "NAME", "TARGET"),
		ValidArgsFunction: a.completeArgs(oneOf(kindNames()...)),
	}
	flags := a.sourceFlags(cmd, "a tag, by which policies and selectors can name it")
	cmd.Flags().BoolVar(&test, "test", false, "poll it once and say what was found, and store nothing")
	replace := addReplaceFlag(cmd, "replace the customer's source of this name, and keep its history")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		req := &agentlessv1.SaveRequest{Source: &agentlessv1.Source{Kind: strings.ToLower(args[0]), Name: args[1], Target: args[2]}}
		if err := flags.apply(a, req); err != nil {
			return err
		}
		if test {
			return a.trySource(ctx, c, args[1], &agentlessv1.TryRequest{What: &agentlessv1.TryRequest_Draft{Draft: req}}, false)
		}
		if *replace {
			req.Replace = true
			return a.saveSource(ctx, c, req, "Saved")
		}
		return a.saveSource(ctx, c, req, "Added")
	})
	return cmd
}

func newSourcesSet(a *app) *cobra.Command {
	var target string
	var noSecret bool
	cmd := &cobra.Command{
		Use:   "set NAME",
		Short: "Change a source",
		Long: `Change what the flags name, and keep the rest and the history. An empty value
removes a setting. A new target, user or certificate needs the secret again.
"warren sources kinds KIND" lists the further flags of each kind. For admins and
managers.`,
		Example:           "  warren sources set core-switch --every 30s --tag +core\n  warren sources set shop --poller ''",
		Args:              exactArgs("NAME"),
		ValidArgsFunction: a.completing(sourceNames),
	}
	flags := a.sourceFlags(cmd, "tags to add (+A) and to remove (-B)")
	cmd.Flags().StringVar(&target, "target", "", "the new address or URL")
	cmd.Flags().BoolVar(&noSecret, "no-secret", false, "remove the secret")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		status, err := findSource(ctx, c, args[0])
		if err != nil {
			return err
		}
		req := &agentlessv1.SaveRequest{Source: status.GetSource(), Revision: status.GetRevision()}
		if cmd.Flags().Changed("target") {
			req.Source.Target = target
		}
		if noSecret {
			req.Secret = []byte{}
		}
		if err := flags.apply(a, req); err != nil {
			return err
		}
		return a.saveSource(ctx, c, req, "Changed")
	})
	return cmd
}
