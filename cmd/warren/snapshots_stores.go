package main

import (
	"cmp"
	"context"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	snapshotv1 "warren/api/warren/snapshot/v1"
	"warren/node/client"
	"warren/node/fault"
)

func backupSettings(ctx context.Context, c *client.Local) (*snapshotv1.SettingsResponse, error) {
	return c.Snapshots.Settings(ctx, &snapshotv1.SettingsRequest{})
}

func storeNames(ctx context.Context, c *client.Local) []string {
	r, _ := backupSettings(ctx, c) // nobody wants to read errors while typing
	return mapped(r.GetStores(), (*snapshotv1.Store).GetName)
}

// settingNamed finds the store or plan that is to be changed.
func settingNamed[T interface{ GetName() string }](all []T, what, name string) (none T, _ error) {
	if i := slices.IndexFunc(all, func(t T) bool { return t.GetName() == name }); i >= 0 {
		return all[i], nil
	}
	return none, fault.New(fault.NotFound, "there is no %s %.70q", what, name).Try("warren snapshots %ss", what)
}

type backupStoreJSON struct {
	Name   string `json:"name"`
	Node   string `json:"node"`
	Device string `json:"device"`
	Dir    string `json:"dir"`
	Bucket string `json:"bucket"`
	Quota  int64  `json:"quota"`
}

func backupStoreOf(st *snapshotv1.Store, names map[string]string) backupStoreJSON {
	return backupStoreJSON{st.GetName(), st.GetNode(), names[st.GetNode()], st.GetDir(), st.GetBucket(), st.GetQuota()}
}

// listedStoreJSON is a store with its state.
type listedStoreJSON struct {
	backupStoreJSON
	State  string `json:"state"`
	Reason string `json:"reason"`
}

func (a *app) listStores(ctx context.Context, c *client.Local) error {
	settings, err := backupSettings(ctx, c)
	if err != nil {
		return err
	}
	list, _ := c.Snapshots.List(ctx, &snapshotv1.ListRequest{}) // without it, the states are unknown
	stores := mapped(settings.GetStores(), func(st *snapshotv1.Store) listedStoreJSON {
		state := list.GetStores()[st.GetName()]
		return listedStoreJSON{backupStoreOf(st, settings.GetDevices()), cmp.Or(state.GetState(), "unknown"), state.GetReason()}
	})
	if a.json {
		return a.printJSON(nonNil(stores))
	}
	if len(stores) == 0 {
		a.say("There is no store yet. Add one with: %s snapshots stores add NAME --on NODE --dir DIR", a.self())
		return nil
	}
	err = a.table([]string{"NAME", "ON", "STATE", "PLACE", "QUOTA"}, mapped(stores, func(st listedStoreJSON) []string {
		quota := "-"
		if st.Quota > 0 {
			quota = bytesWords(st.Quota)
		}
		return []string{st.Name, st.Device, st.State, st.Dir + st.Bucket, quota}
	}))
	for _, st := range stores {
		if st.Reason != "" {
			a.say("%s", printable(st.Name+": "+st.Reason))
		}
	}
	return err
}

func newSnapshotStores(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "stores",
		Short: "List the places that backups go to",
		Long: `List the stores. A store is a folder on a Linux machine, or an S3 bucket that
such a machine uses. Machines can only append to it. It can read what it holds.`,
		Example: "  warren snapshots stores",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			return a.listStores(ctx, c)
		}),
	}
	cmd.AddCommand(a.savingStore(false, &cobra.Command{
		Use:   "add NAME --on NODE --dir DIR",
		Short: "Add a store",
		Long: `Add a store on a managed Linux machine, which has to be online. It takes the
backups of its own customer's machines, or everybody's if it has no customer.
Controllers back themselves up to it from then on.

For a bucket, the secret file holds the access key's ID and its secret, on two
lines or as the AWS CLI keeps them. Only the store's machine gets them.`,
		Example: `  warren snapshots stores add nas --on nas-1 --dir /srv/backups --quota 500GB
  warren snapshots stores add cloud --on hq --secret-file key.txt \
    --bucket https://s3.eu-central-1.amazonaws.com/backups --region eu-central-1`,
	}), a.savingStore(true, &cobra.Command{
		Use:               "set NAME",
		Short:             "Change a store",
		Long:              "Change what the flags name, and sign the store anew. No backup is moved.",
		Example:           "  warren snapshots stores set nas --quota 1TB",
		ValidArgsFunction: a.completing(storeNames),
	}), a.removingSetting("store", storeNames, func(name string) *snapshotv1.RemoveRequest { return &snapshotv1.RemoveRequest{Store: name} }))
	return cmd
}

func (a *app) savingStore(replace bool, cmd *cobra.Command) *cobra.Command {
	f := cmd.Flags()
	on, dir := f.String("on", "", "the Linux machine that serves the store"), f.String("dir", "", "its folder")
	bucket, region := f.String("bucket", "", "the URL of an S3 bucket, in place of a folder"), f.String("region", "", "the bucket's region (default us-east-1)")
	secretFile := f.String("secret-file", "", "file with the bucket's access key")
	quota := f.String("quota", "", "the most for one machine (default: as much as is left free)")
	a.completeFlag(cmd, "on", devices)
	cmd.Args = exactArgs("NAME")
	if !replace {
		cmd.ValidArgsFunction = cobra.NoFileCompletions
	}
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) (err error) {
		st := &snapshotv1.Store{Name: validText(args[0])}
		if replace {
			all, err := backupSettings(ctx, c)
			if err != nil {
				return err
			}
			if st, err = settingNamed(all.GetStores(), "store", args[0]); err != nil {
				return err
			}
		}
		st.Credentials = nil
		if f.Changed("dir") || f.Changed("bucket") {
			st.Dir, st.Bucket = validText(*dir), validText(*bucket)
		}
		st.Node, st.Region = cmp.Or(validText(*on), st.GetNode()), cmp.Or(validText(*region), st.GetRegion())
		if st.GetNode() == "" {
			return fault.New(fault.Invalid, "a store needs a machine that serves it").Try("--on NODE")
		}
		if f.Changed("quota") {
			if st.Quota, err = parseSize(*quota); err != nil {
				return err
			}
		}
		if *secretFile != "" {
			text, err := a.readSecret(*secretFile)
			if err == nil {
				st.Credentials, err = accessKey(string(text))
			}
			if err != nil {
				return err
			}
		}
		if st, err = c.Snapshots.SaveStore(ctx, &snapshotv1.SaveStoreRequest{Store: st, Replace: replace}); err != nil {
			return err
		}
		all, _ := backupSettings(ctx, c) // only for the machine's name
		if a.json {
			return a.printJSON(backupStoreOf(st, all.GetDevices()))
		}
		a.say("Store %s is %s on %s.", st.GetName(), printable(st.GetDir()+st.GetBucket()), printable(all.GetDevices()[st.GetNode()]))
		if !replace {
			a.say("Next: %s snapshots plans add NAME SELECTOR --path PATH --store %s", a.self(), st.GetName())
		}
		return nil
	})
	return cmd
}

// parseSize reads 500GB or 2 TiB as bytes.
func parseSize(text string) (int64, error) {
	m := regexp.MustCompile(`^(\d{1,15}(?:\.\d+)?) ?(?:([KMGT])(I)?)?B?$`).FindStringSubmatch(strings.ToUpper(text))
	if m != nil {
		n, _ := strconv.ParseFloat(m[1], 64) // the pattern has checked it
		if m[2] != "" {
			n *= math.Pow(map[string]float64{"": 1000, "I": 1024}[m[3]], float64(1+strings.Index("KMGT", m[2])))
		}
		if n < 1e18 {
			return int64(n), nil
		}
	}
	return 0, badFlag("quota", text, "a size").Try("--quota 500GB, or --quota 0 for the default")
}

// accessKey finds one ID and its secret in a file: alone, in a credentials file of the AWS CLI, as
// environment variables, or in the CSV file of AWS's console.
func accessKey(text string) ([]byte, error) {
	var words []string
	text = strings.TrimPrefix(text, "\ufeff")
	for _, name := range []string{"aws_access_key_id", "aws_secret_access_key"} {
		for _, m := range regexp.MustCompile(`(?i)\b`+name+`\s*=\s*["']?([^\s"']+)`).FindAllStringSubmatch(text, -1) {
			words = append(words, m[1])
		}
	}
	if len(words) == 0 {
		text = strings.TrimPrefix(text, "Access key ID,Secret access key")
		words = strings.FieldsFunc(text, func(r rune) bool { return r <= ' ' || r == ',' || r == ':' })
	}
	key := strings.Join(words, ":")
	if len(words) != 2 || len(key) > 1000 || strings.ContainsFunc(key, func(r rune) bool { return r > '~' }) || strings.Contains(strings.ToLower(text), "aws_session_token") {
		return nil, fault.New(fault.Invalid, "the secret file does not hold exactly one permanent access key").Try("a UTF-8 file with the key's ID on one line and its secret on the next")
	}
	return []byte(key), nil
}

func (a *app) removingSetting(what string, names func(context.Context, *client.Local) []string, request func(string) *snapshotv1.RemoveRequest) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove NAME",
		Short: "Remove a " + what + ", and keep its backups",
		Long: map[string]string{
			"store": "Remove a store that no plan uses. Its folder or bucket stays as it is, and can\nbe added again.",
			"plan":  "Remove a plan. Its backups stay in the store and can be restored: warren\nsnapshots --all lists them.",
		}[what],
		Example: "  warren snapshots " + what + "s remove old",
		Args:    exactArgs("NAME"), ValidArgsFunction: a.completing(names),
	}
	dry := cmd.Flags().Bool("dry-run", false, "show what would happen, change nothing")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		req := request(validText(args[0]))
		return a.removing(*dry, func(dry bool) (string, error) {
			req.DryRun = dry
			_, err := c.Snapshots.Remove(ctx, req)
			return what + " " + printable(args[0]), err
		}, func() any { return map[string]any{"name": args[0], "dry_run": *dry} })
	})
	return cmd
}
