package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/feature/monitoring/program"
	"warren/internal/outline"
	"warren/internal/rpc"
	"warren/node/client"
	"warren/node/controller"
	"warren/node/fault"
)

// maxSettings bounds the text of a settings file, in bytes.
const maxSettings = 256 << 10

// settingsFile is a file that an admin signs for the controllers. Alert rules, receivers
// and storage settings have the same commands.
type settingsFile struct {
	*app
	kind string
	// verb leads to them on the command line; what is their name in a sentence.
	verb, what string
	// defaults gives the text that holds while none is applied; nil if there is none.
	defaults func(context.Context, *client.Local) (string, error)
	// afterReset says what follows from a reset; question, if any, is asked before apply.
	afterReset, question string
	// note, if any, says what people should know of the file in force.
	note func(context.Context, *client.Local)
	// outline lists the things in a text, so that apply can show what changes.
	outline func(text, defaults string) outline.Outline
}

// addTo gives cmd the shared commands and more.
func (s settingsFile) addTo(cmd *cobra.Command, more ...*cobra.Command) *cobra.Command {
	cmd.Args = noArgs
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	cmd.AddCommand(append(more, s.newShow(), s.newCheck(), s.newApply(), s.newHistory(), s.newReset())...)
	return cmd
}

func (s settingsFile) newShow() *cobra.Command {
	var revision uint64
	var defaults bool
	cmd := &cobra.Command{
		Use:     "show",
		Short:   "Print the " + s.what + " in force",
		Example: fmt.Sprintf("  warren %s show\n  warren %[1]s show --revision 3", s.verb),
		Args:    noArgs,
		RunE: s.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			v, err := s.version(ctx, c, revision, defaults)
			if err != nil {
				return err
			}
			s.warnOfExposure(v)
			if s.note != nil && revision == 0 && !defaults {
				s.note(ctx, c)
			}
			if revision == 0 && !defaults {
				if err := s.noteShown(ctx, c, s.verb, s.what, v.GetRevision(), v.GetBody()); err != nil {
					return err
				}
			}
			if s.json {
				// JSON of alerts rules show, alerts notify show, storage show.
				return s.printJSON(struct {
					// Revision is 0 for the defaults.
					Revision uint64 `json:"revision"`
					Author   string `json:"author"`
					Time     string `json:"time"`
					Text     string `json:"text"`
				}{v.GetRevision(), v.GetAuthor(), stamp(millis(v.GetTime())), string(v.GetBody())})
			}
			if v == nil {
				s.say("There are no %s yet. For an example: warren %s --help", s.what, s.verb)
			}
			_, err = s.out.Write(v.GetBody())
			return err
		}),
	}
	cmd.Flags().Uint64Var(&revision, "revision", 0, "print this revision from the history")
	if s.defaults != nil {
		cmd.Flags().BoolVar(&defaults, "defaults", false, "print the defaults, whatever is in force")
	}
	return cmd
}

// version is a revision, the one in force, the defaults, or nil.
func (s settingsFile) version(ctx context.Context, c *client.Local, revision uint64, defaults bool) (*fleetv1.DocumentVersion, error) {
	if defaults && revision != 0 {
		return nil, fault.New(fault.Invalid, "the defaults have no revisions").Try("either --defaults or --revision")
	}
	if !defaults {
		v, err := c.Documents.Get(ctx, &fleetv1.GetDocumentRequest{Kind: s.kind, Revision: revision})
		if err == nil || fault.Of(err).Reason != client.NoDocument {
			return v, err
		}
	}
	if s.defaults == nil {
		return nil, nil
	}
	text, err := s.defaults(ctx, c)
	return &fleetv1.DocumentVersion{Body: []byte(text)}, err
}

func (s settingsFile) warnOfExposure(v *fleetv1.DocumentVersion) {
	for _, name := range v.GetExposedTo() {
		s.say("warning: the former controller %s knows any passwords and tokens in the %s. Change them, then: %s %s apply FILE", name, s.what, s.self(), s.verb)
	}
}

// warnOfExposedSecrets follows the removal of a controller. Where no other answers
// in time, warren status says it later.
func (a *app) warnOfExposedSecrets(ctx context.Context, c *client.Local) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	for _, s := range []settingsFile{receiverSettings(a), storageSettings(a)} {
		if v, err := c.Documents.Get(ctx, &fleetv1.GetDocumentRequest{Kind: s.kind}); err == nil {
			s.warnOfExposure(v)
		}
	}
}

func (s settingsFile) newCheck() *cobra.Command {
	return &cobra.Command{
		Use:     "check FILE",
		Short:   "Find mistakes in a file of " + s.what,
		Example: fmt.Sprintf("  warren %s check %s.yaml", s.verb, s.kind),
		Args:    exactArgs("FILE"),
		RunE: s.asking(func(ctx context.Context, c *client.Local, args []string) error {
			text, err := s.readSettings(args[0])
			if err != nil {
				return err
			}
			var checked client.Checked
			err = withChecker(ctx, c, func(ctx context.Context, by client.Checker) (err error) {
				checked, err = by.Check(ctx, s.kind, text)
				return err
			})
			if err != nil {
				return inFile(args[0], err)
			}
			if s.json {
				// JSON of alerts rules check, alerts notify check, storage check.
				return s.printJSON(checkedJSON{true, nonNil(checked.Summary), nonNil(checked.Warnings)})
			}
			s.sayChecked(checked)
			s.say("%s is valid.", args[0])
			return nil
		}),
	}
}

// withChecker has a controller do the work or, where none can be asked, a telemetry
// program that runs for just that.
func withChecker(ctx context.Context, c *client.Local, work func(context.Context, client.Checker) error) error {
	err := work(ctx, c.Checker)
	if err == nil || fault.KindOf(err) == fault.Invalid {
		return err
	}
	ctx, stop := untilSignal(ctx)
	defer stop()
	return program.RunStandalone(ctx, func(hc rpc.HTTPClient) error {
		return work(ctx, client.NewChecker(rpc.Client(hc, controller.URL, client.Options()...)))
	})
}

type checkedJSON struct {
	OK      bool     `json:"ok"`
	Summary []string `json:"summary"`
	Notes   []string `json:"notes"`
}

func (s settingsFile) sayChecked(c client.Checked) {
	for _, line := range c.Summary {
		s.say("%s", printable(line))
	}
	for _, line := range c.Warnings {
		s.say("note: %s", printable(line))
	}
}

func (s settingsFile) newApply() *cobra.Command {
	var revision uint64
	req := &fleetv1.PutDocumentRequest{Kind: s.kind}
	cmd := &cobra.Command{
		Use:   "apply FILE",
		Short: "Check a file and replace all " + s.what + " with it",
		Long: "Check a file and replace all " + s.what + ` with it.

It is refused if it would undo somebody else's change, so start from what
show prints. To replace that change, give --if-revision.`,
		Example: fmt.Sprintf("  warren %s apply %s.yaml", s.verb, s.kind),
		Args:    exactArgs("FILE"),
	}
	cmd.RunE = s.asking(func(ctx context.Context, c *client.Local, args []string) (err error) {
		if req.Body, err = s.readSettings(args[0]); err != nil {
			return err
		}
		if cmd.Flags().Changed("if-revision") {
			req.IfRevision = &revision
		}
		return s.apply(ctx, c, args[0], req)
	})
	cmd.Flags().BoolVar(&req.DryRun, "dry-run", false, "show what would happen, change nothing")
	cmd.Flags().Uint64Var(&revision, "if-revision", 0, "only apply if this revision is in force")
	return cmd
}

func (s settingsFile) apply(ctx context.Context, c *client.Local, file string, req *fleetv1.PutDocumentRequest) error {
	saved, err := s.savedText(ctx, c, s.verb, s.what)
	if err != nil {
		return err
	}
	if req.IfRevision == nil {
		if err := s.refuseOvertaken(ctx, c, saved, file, req); err != nil {
			return inFile(file, err)
		}
	}

	// Where nobody can be asked, whoever wrote the command has decided.
	asks := s.question != "" && !keepsDefaults(req.GetBody()) && s.interactive() && !req.GetDryRun()
	if asks {
		if err := s.previewAndAsk(ctx, c, file, req); err != nil {
			return err
		}
	}
	r, err := c.Documents.Put(ctx, req)
	if err != nil {
		return inFile(file, err)
	}
	if !req.GetDryRun() {
		saved.applied(r.GetRevision(), file, []byte(r.GetText())) // which is without secrets
	}

	changes := s.listChanges(ctx, c, r.GetBefore(), r.GetText())
	if s.json {
		// JSON of alerts rules apply, alerts notify apply, storage apply, alerts rules add.
		return s.printJSON(struct {
			OK       bool     `json:"ok"`
			Revision uint64   `json:"revision"`
			Notes    []string `json:"notes"`
			DryRun   bool     `json:"dry_run"`
			// Changes has a line for each rule, receiver or setting that differs.
			Changes   []string `json:"changes"`
			Unchanged bool     `json:"unchanged"`
		}{true, r.GetRevision(), nonNil(r.GetWarnings()), req.GetDryRun(), nonNil(changes), r.GetUnchanged()})
	}
	if !asks {
		s.sayChecked(client.Checked{Summary: changes, Warnings: r.GetWarnings()})
	}
	if r.GetUnchanged() {
		s.say("Nothing changes: %s is in force (revision %d).", file, r.GetRevision())
		return nil
	}
	if req.GetDryRun() {
		s.say("%s would be in force.", file)
		return nil
	}
	s.say("%s is in force (revision %d).", file, r.GetRevision())
	if keepsDefaults(req.GetBody()) {
		s.say("The default rules hold too.")
	} else if s.defaults != nil {
		s.say("It replaces the defaults. To go back to them: %s %s reset", s.self(), s.verb)
	}
	return nil
}

// refuseOvertaken fails if the file would undo somebody else's change. Otherwise it limits req to the
// revision in force, so that no change can come between.
func (s settingsFile) refuseOvertaken(ctx context.Context, c *client.Local, saved savedText, file string, req *fleetv1.PutDocumentRequest) error {
	inForce, err := c.Documents.Put(ctx, &fleetv1.PutDocumentRequest{Kind: s.kind, Body: req.GetBody(), DryRun: true})
	if err != nil || inForce.GetUnchanged() || inForce.GetBefore() == string(req.GetBody()) {
		return err
	}
	req.IfRevision = new(inForce.GetRevision())

	history := &fleetv1.DocumentHistoryRequest{Kind: s.kind}
	if mandates := saved.who.GetMandates(); !saved.who.GetAdmin() && len(mandates) > 0 { // a manager applies only their customer's receivers
		history.Kind = client.CustomerReceivers
		history.Name = mandates[0].GetCustomer()
	}
	r, err := c.Documents.History(ctx, history)
	if err != nil {
		return err
	}
	return saved.refuseOvertaken(file, []byte(inForce.GetText()), mapped(r.GetDocuments(), func(v *fleetv1.DocumentVersion) signedRevision {
		return signedRevision{v.GetRevision(), []string{v.GetAuthor()}}
	}), inForce.GetRevision())
}

// previewAndAsk shows what a file would change, and asks before that unless it changes nothing.
func (s settingsFile) previewAndAsk(ctx context.Context, c *client.Local, file string, req *fleetv1.PutDocumentRequest) error {
	checked, err := c.Check(ctx, s.kind, req.GetBody())
	if err != nil {
		return inFile(file, err)
	}
	r, err := c.Documents.Put(ctx, &fleetv1.PutDocumentRequest{Kind: s.kind, Body: req.GetBody(), IfRevision: req.IfRevision, DryRun: true})
	if err != nil {
		return inFile(file, err)
	}

	req.IfRevision = new(r.GetRevision()) // the answer is about these changes only
	checked.Summary = append(s.listChanges(ctx, c, r.GetBefore(), r.GetText()), checked.Summary...)
	s.sayChecked(checked)
	if r.GetUnchanged() {
		return nil
	}
	return s.confirmAsAdmin(ctx, c, s.question)
}

// listChanges has a line for each thing that a file adds, removes or changes.
func (s settingsFile) listChanges(ctx context.Context, c *client.Local, before, after string) []string {
	defaults := ""
	if s.defaults != nil {
		defaults, _ = s.defaults(ctx, c) // without them, the file's own rules are still compared
	}
	changes := outline.Compare(s.outline(before, defaults), s.outline(after, defaults))
	return mapped(changes, outline.Change.String)
}

func (s settingsFile) newHistory() *cobra.Command {
	type versionJSON struct {
		Revision uint64 `json:"revision"`
		Time     string `json:"time"`
		Author   string `json:"author"`
		// Action is `apply` or `reset`.
		Action string `json:"action"`
	}
	return &cobra.Command{
		Use:     "history",
		Short:   "List the last ten changes of the " + s.what,
		Example: "  warren " + s.verb + " history",
		Args:    noArgs,
		RunE: s.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			r, err := c.Documents.History(ctx, &fleetv1.DocumentHistoryRequest{Kind: s.kind})
			if err != nil {
				return err
			}
			out := []versionJSON{}
			var rows [][]string
			for _, v := range r.GetDocuments() {
				at := millis(v.GetTime())
				action := "apply"
				if v.GetDeleted() {
					action = "reset"
				}
				out = append(out, versionJSON{v.GetRevision(), stamp(at), v.GetAuthor(), action})
				rows = append(rows, []string{fmt.Sprint(v.GetRevision()), clock(at), v.GetAuthor(), action})
			}
			if s.json {
				// JSON of alerts rules history, alerts notify history, storage history.
				return s.printJSON(out)
			}
			if len(rows) == 0 {
				s.say("The %s have never been changed.", s.what)
				return nil
			}
			return s.table([]string{"REVISION", "TIME", "SIGNED BY", "ACTION"}, rows)
		}),
	}
}

func (s settingsFile) newReset() *cobra.Command {
	var dry bool
	cmd := &cobra.Command{
		Use:     "reset",
		Short:   "Remove the " + s.what + " that were applied",
		Long:    "Remove the " + s.what + " that were applied.\n" + s.afterReset,
		Example: "  warren " + s.verb + " reset",
		Args:    noArgs,
		RunE: s.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			v, err := c.Documents.Get(ctx, &fleetv1.GetDocumentRequest{Kind: s.kind})
			if err != nil {
				return err
			}
			word := "Would remove"
			if !dry {
				if err := s.confirmAsAdmin(ctx, c, fmt.Sprintf("Remove the %s? %s", s.what, s.afterReset)); err != nil {
					return err
				}
				if _, err := c.Documents.Delete(ctx, &fleetv1.DeleteDocumentRequest{Kind: s.kind}); err != nil {
					return err
				}
				word = "Removed"
			}
			if s.json {
				// JSON of alerts rules reset, alerts notify reset, storage reset.
				return s.printJSON(struct {
					// Removed is the revision that was removed.
					Removed uint64 `json:"removed"`
					DryRun  bool   `json:"dry_run"`
				}{v.GetRevision(), dry})
			}
			s.say("%s revision %d of the %s.", word, v.GetRevision(), s.what)
			return nil
		}),
	}
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show what would happen, change nothing")
	return cmd
}

// inFile puts the file's name before what is wrong in it.
func inFile(file string, err error) error {
	if f := fault.Of(err); f.Kind == fault.Invalid && f.Hint == "" {
		err = f.Try("again after correcting that")
	}
	return named(file, err)
}
