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

// backupSettings fetches all stores and plans, which only an admin may see.
func backupSettings(ctx context.Context, c *client.Local) (*snapshotv1.SettingsResponse, error) {
	return c.Snapshots.Settings(ctx, &snapshotv1.SettingsRequest{})
}

// storeNames lists the stores for completion.
func storeNames(ctx context.Context, c *client.Local) []string {
	settings, _ := backupSettings(ctx, c) // nobody wants to read errors while typing
	return mapped(settings.GetStores(), (*snapshotv1.Store).GetName)
}

// findBackupSetting finds a store or a plan by its name. noun says in an error which of the two it is.
func findBackupSetting[T interface{ GetName() string }](all []T, noun, name string) (none T, _ error) {
	if i := slices.IndexFunc(all, func(t T) bool { return t.GetName() == name }); i >= 0 {
		return all[i], nil
	}
	return none, fault.New(fault.NotFound, "there is no %s %.70q", noun, name).Try("warren snapshots %ss", noun)
}

type backupStoreJSON struct {
	Name string `json:"name"`
	// Node is the ID of the store's machine, and `device` is its name.
	Node   string `json:"node"`
	Device string `json:"device"`
	Dir    string `json:"dir"`
	Bucket string `json:"bucket"`
	// Quota is the most bytes for one machine, or 0 for as many as are left free.
	Quota int64 `json:"quota"`
}

// newBackupStoreJSON takes the names of the stores' machines by NodeID.
func newBackupStoreJSON(store *snapshotv1.Store, machineNames map[string]string) backupStoreJSON {
	return backupStoreJSON{
		Name: store.GetName(), Node: store.GetNode(), Device: machineNames[store.GetNode()],
		Dir: store.GetDir(), Bucket: store.GetBucket(), Quota: store.GetQuota(),
	}
}

// listedStoreJSON is a store with its state.
type listedStoreJSON struct {
	backupStoreJSON
	// State is `ok`, `failed`, `offline` or `unknown`.
	State  string `json:"state"`
	Reason string `json:"reason"`
}

func (a *app) listStores(ctx context.Context, c *client.Local) error {
	settings, err := backupSettings(ctx, c)
	if err != nil {
		return err
	}
	list, _ := c.Snapshots.List(ctx, &snapshotv1.ListRequest{}) // without it, the states are unknown
	stores := mapped(settings.GetStores(), func(store *snapshotv1.Store) listedStoreJSON {
		state := list.GetStores()[store.GetName()]
		return listedStoreJSON{
			backupStoreJSON: newBackupStoreJSON(store, settings.GetDevices()),
			State:           cmp.Or(state.GetState(), "unknown"),
			Reason:          state.GetReason(),
		}
	})
	if a.json {
		// JSON of snapshots stores.
		return a.printJSON(nonNil(stores))
	}
	if len(stores) == 0 {
		a.say("There is no store yet. Add one with: %s snapshots stores add NAME --on NODE --dir DIR", a.self())
		return nil
	}
	err = a.table([]string{"NAME", "ON", "STATE", "PLACE", "QUOTA"}, mapped(stores, func(store listedStoreJSON) []string {
		quota := "-"
		if store.Quota > 0 {
			quota = formatByteCount(store.Quota)
		}
		return []string{store.Name, store.Device, store.State, store.Dir + store.Bucket, quota}
	}))
	for _, store := range stores {
		if store.Reason != "" {
			a.say("%s", printable(store.Name+": "+store.Reason))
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
	cmd.AddCommand(a.saveStoreCommand(false, &cobra.Command{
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
	}))
	cmd.AddCommand(a.saveStoreCommand(true, &cobra.Command{
		Use:               "set NAME",
		Short:             "Change a store",
		Long:              "Change what the flags name, and sign the store again. No backup is moved.",
		Example:           "  warren snapshots stores set nas --quota 1TB",
		ValidArgsFunction: a.completing(storeNames),
	}))
	cmd.AddCommand(a.removeSettingCommand("store", storeNames, func(name string) *snapshotv1.RemoveRequest { return &snapshotv1.RemoveRequest{Store: name} }))
	return cmd
}

// saveStoreCommand completes cmd as stores add, or with replace as stores set.
func (a *app) saveStoreCommand(replace bool, cmd *cobra.Command) *cobra.Command {
	flags := cmd.Flags()
	on := flags.String("on", "", "the Linux machine that serves the store")
	dir := flags.String("dir", "", "its folder")
	bucket := flags.String("bucket", "", "the URL of an S3 bucket, in place of a folder")
	region := flags.String("region", "", "the bucket's region (default us-east-1)")
	secretFile := flags.String("secret-file", "", "file with the bucket's access key")
	quota := flags.String("quota", "", "the most for one machine (default: as much as is left free)")
	a.completeFlag(cmd, "on", devices)
	cmd.Args = exactArgs("NAME")
	var beginAnew bool
	repeatable := new(false)
	if replace {
		flags.BoolVar(&beginAnew, "begin-anew", false, "set the store up again on an empty disk or bucket")
	} else {
		cmd.ValidArgsFunction = cobra.NoFileCompletions
		repeatable = addReplaceFlag(cmd, "replace the store of this name, if it is in the same place")
	}
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) (err error) {
		store := &snapshotv1.Store{Name: validText(args[0])}
		if replace {
			settings, err := backupSettings(ctx, c)
			if err != nil {
				return err
			}
			if store, err = findBackupSetting(settings.GetStores(), "store", args[0]); err != nil {
				return err
			}
		}
		store.Credentials = nil // without new ones, the node keeps the sealed credentials of the same bucket
		if flags.Changed("dir") || flags.Changed("bucket") {
			store.Dir = validText(*dir)
			store.Bucket = validText(*bucket)
		}
		store.Node = cmp.Or(validText(*on), store.GetNode())
		store.Region = cmp.Or(validText(*region), store.GetRegion())
		if store.GetNode() == "" {
			return fault.New(fault.Invalid, "a store needs a machine that serves it").Try("--on NODE")
		}
		if flags.Changed("quota") {
			if store.Quota, err = parseSize(*quota); err != nil {
				return err
			}
		}
		if *secretFile != "" {
			text, err := a.readSecret(*secretFile)
			if err == nil {
				store.Credentials, err = parseAccessKey(string(text))
			}
			if err != nil {
				return err
			}
		}
		if store, err = c.Snapshots.SaveStore(ctx, &snapshotv1.SaveStoreRequest{Store: store, Replace: replace, BeginAnew: beginAnew, Repeatable: *repeatable}); err != nil {
			return err
		}
		settings, _ := backupSettings(ctx, c) // only for the machine's name
		if a.json {
			// JSON of snapshots stores add, snapshots stores set.
			return a.printJSON(newBackupStoreJSON(store, settings.GetDevices()))
		}
		a.say("Store %s is %s on %s.", store.GetName(), printable(store.GetDir()+store.GetBucket()), printable(settings.GetDevices()[store.GetNode()]))
		if !replace {
			a.say("Next: %s snapshots plans add NAME SELECTOR --path PATH --store %s", a.self(), store.GetName())
		}
		return nil
	})
	return cmd
}

// parseSize reads the value of --quota, such as 500GB or 2 TiB, as a number of bytes.
func parseSize(text string) (int64, error) {
	invalid := badFlag("quota", text, "a size").Try("--quota 500GB, or --quota 0 for the default")
	match := regexp.MustCompile(`^(\d{1,15}(?:\.\d+)?) ?(?:([KMGT])(I)?)?B?$`).FindStringSubmatch(strings.ToUpper(text))
	if match == nil {
		return 0, invalid
	}
	bytes, _ := strconv.ParseFloat(match[1], 64) // the pattern has checked it
	if prefix := match[2]; prefix != "" {
		base := 1000.0
		if match[3] == "I" {
			base = 1024
		}
		exponent := 1 + strings.Index("KMGT", prefix)
		bytes *= math.Pow(base, float64(exponent))
	}
	if bytes >= 1e18 {
		return 0, invalid
	}
	return int64(bytes), nil
}

// parseAccessKey finds one access key in the text of a file, and returns it as ID:SECRET. The two parts
// may stand alone, in a credentials file of the AWS CLI, as environment variables, or in the CSV file
// of AWS's console.
func parseAccessKey(text string) ([]byte, error) {
	var parts []string
	for _, name := range []string{"aws_access_key_id", "aws_secret_access_key"} {
		for _, match := range regexp.MustCompile(`(?i)\b`+name+`\s*=\s*["']?([^\s"']+)`).FindAllStringSubmatch(text, -1) {
			parts = append(parts, match[1])
		}
	}
	if len(parts) == 0 {
		text = strings.TrimPrefix(text, "Access key ID,Secret access key")
		parts = strings.FieldsFunc(text, func(r rune) bool { return r <= ' ' || r == ',' || r == ':' })
	}
	key := strings.Join(parts, ":")
	notASCII := strings.ContainsFunc(key, func(r rune) bool { return r > '~' })
	temporary := strings.Contains(strings.ToLower(text), "aws_session_token")
	isMalformed := len(parts) != 2 || len(key) > 1000
	if isMalformed || notASCII || temporary {
		return nil, fault.New(fault.Invalid, "the secret file does not hold exactly one permanent access key").Try("a UTF-8 file with the key's ID on one line and its secret on the next")
	}
	return []byte(key), nil
}

// removeSettingCommand returns the command that removes a store or a plan, as noun says.
func (a *app) removeSettingCommand(noun string, names func(context.Context, *client.Local) []string, newRequest func(string) *snapshotv1.RemoveRequest) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove NAME",
		Short: "Remove a " + noun + ", and keep its backups",
		Long: map[string]string{
			"store": "Remove a store that no plan uses. Its folder or bucket stays as it is, and can\nbe added again.",
			"plan":  "Remove a plan. Its backups stay in the store and can be restored: warren\nsnapshots --all lists them.",
		}[noun],
		Example: "  warren snapshots " + noun + "s remove old",
		Args:    exactArgs("NAME"), ValidArgsFunction: a.completing(names),
	}
	dry := cmd.Flags().Bool("dry-run", false, "show what would happen, change nothing")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) error {
		req := newRequest(validText(args[0]))
		return a.removing(*dry, func(dry bool) (string, error) {
			req.DryRun = dry
			_, err := c.Snapshots.Remove(ctx, req)
			return noun + " " + printable(args[0]), err
		}, func() any {
			// JSON of snapshots stores remove, snapshots plans remove.
			return map[string]any{"name": args[0], "dry_run": *dry}
		})
	})
	return cmd
}
