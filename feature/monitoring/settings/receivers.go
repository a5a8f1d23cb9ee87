package settings

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/fleet"
	"warren/fleet/receivers"
	"warren/internal/rpc"
	"warren/node/client"
	"warren/node/controller"
	"warren/node/documents"
	"warren/node/fault"
	"warren/node/proposer"
)

const (
	// maxParallelSecrets bounds how many secrets are written or deleted at the same time.
	maxParallelSecrets = 8
	// unusedSecretGrace is how long a new secret is kept although no receivers file refers to it
	// yet.
	unusedSecretGrace = 10 * time.Minute
)

// Receivers returns the receivers file in force. The result's ExposedTo also lists the former
// controllers that can open any of the file's secrets.
func (e *Editor) Receivers(ctx context.Context) (*fleetv1.DocumentVersion, error) {
	// A technician with mandates is a manager, and gets only the files of their customers.
	if who, _ := e.Caller.Who(ctx); len(who.Mandates) > 0 {
		return e.managedReceivers(ctx, who)
	}

	v, err := e.Get(ctx, fleet.ReceiversDocument, "")
	if err != nil {
		return nil, err
	}
	// Names lists the secrets that the file refers to. If there are none, no secret can be exposed.
	if file, err := receivers.Parse(v.GetBody()); err != nil || !slices.ContainsFunc(file.Names(), func(name string) bool { return name != "" }) {
		return v, nil
	}

	secrets, err := e.List(ctx, fleet.ReceiverSecretDocument)
	for _, s := range secrets {
		v.ExposedTo = append(v.ExposedTo, s.GetExposedTo()...)
	}
	slices.Sort(v.GetExposedTo())
	v.ExposedTo = slices.Compact(v.GetExposedTo())
	return v, err
}

// fileInForce is the current receivers file, with placeholders instead of its secrets. If there is
// no file, it is empty and has the revision 0.
type fileInForce struct {
	*receivers.File
	text     string
	revision uint64
	version  *fleetv1.DocumentVersion
	// readAt is when the file was read, by the controller's clock.
	readAt time.Time
}

// receiversInForce returns a customer's own file, or the mesh's file if customer is empty.
func (e *Editor) receiversInForce(ctx context.Context, customer string) (fileInForce, error) {
	stored, err := e.Read(ctx, receiversKind(customer), &customer)
	if err != nil {
		return fileInForce{}, err
	}
	v := stored.InForce()
	file, err := receivers.Parse(v.GetBody())
	return fileInForce{file, string(v.GetBody()), v.GetRevision(), v, stored.Now}, err
}

// receiversKind returns the document kind of a customer's own file, or of the mesh's file if
// customer is empty.
func receiversKind(customer string) string {
	if customer != "" {
		return document.CustomerReceivers
	}
	return fleet.ReceiversDocument
}

// EditReceivers applies the request's edits of single keys to the file in force.
func (e *Editor) EditReceivers(ctx context.Context, req *fleetv1.EditReceiversRequest) (*fleetv1.ReceiversFile, error) {
	customer, err := e.fileOwnerOfRequest(ctx, req)
	if err != nil {
		return nil, err
	}

	return e.editFile(ctx, customer, req.IfRevision, req.GetDryRun(), func(file *receivers.File) (bool, error) {
		edits := req.GetEdits()
		if req.GetReplace() && len(edits) == 2 {
			if edits, err = file.ReplacementEdits(edits[0], edits[1], req.GetKeep()); err != nil {
				return false, fault.New(fault.Conflict, "%w", err).Try("another name, or edit the file that warren alerts notify show prints")
			}
		}

		err := file.Edit(edits...)
		if errors.Is(err, receivers.ErrNoItem) {
			return false, fault.New(fault.NotFound, "%w", err).Try("warren alerts notify show").Says(fault.Gone)
		} else if err != nil {
			return false, fault.New(fault.Invalid, "%w", err).Try("receivers or routes")
		}
		return len(req.GetEdits()) > 0, nil
	})
}

// editFile passes a customer's or the mesh's receivers file to edit, and signs the result if edit
// reports a change.
func (e *Editor) editFile(ctx context.Context, customer string, ifRevision *uint64, dryRun bool, edit func(*receivers.File) (changed bool, _ error)) (*fleetv1.ReceiversFile, error) {
	old, err := e.receiversInForce(ctx, customer)
	if err != nil {
		return nil, err
	}
	file, revision := old.File, old.revision
	if err := documents.CheckRevision(receiversKind(customer), customer, old.version, ifRevision); err != nil {
		return nil, err
	}

	file.InheritSecrets(file, revision) // so that a renamed receiver keeps its secrets
	before, err := file.Text()
	if err != nil {
		return nil, err
	}
	if revision == 0 {
		before = ""
	}

	out := &fleetv1.ReceiversFile{Revision: revision, UniqueRevision: old.version.GetUniqueRevision(), Text: before, Items: file.Items()}
	changed, err := edit(file)
	if err == nil && changed {
		var text string
		if text, err = file.Text(); err == nil {
			out, err = e.putFile(ctx, customer, []byte(text), file.Renamed(), &revision, dryRun)
		}
	}

	if err != nil {
		return nil, err
	}
	out.Before = before
	return out, nil
}

// PutReceivers checks and signs the mesh's receivers file. It seals each secret in a document of
// its own, and leaves a placeholder in the file. text may already have placeholders for secrets
// that are stored. The text is edited on this machine, so a controller cannot change what is
// signed.
func (e *Editor) PutReceivers(ctx context.Context, text []byte, ifRevision *uint64, dryRun bool) (*fleetv1.ReceiversFile, error) {
	w, err := e.NewWriter(ctx, document.Draft{Kind: fleet.ReceiversDocument, Body: text})
	if err != nil {
		return nil, err
	}
	w.IfRevision = ifRevision
	w.DryRun = dryRun

	old, err := e.receiversInForce(ctx, "")
	if err != nil {
		return nil, err
	}
	revision := old.revision
	if err := documents.CheckRevision(fleet.ReceiversDocument, "", old.version, ifRevision); err != nil {
		return nil, err
	}

	checked, err := client.NewChecker(rpc.Client(e.Controllers, controller.URL, client.Options()...)).Check(ctx, fleet.ReceiversDocument, text)
	if err != nil {
		return nil, err
	}

	out := &fleetv1.ReceiversFile{Before: old.text, Text: checked.Shown, Warnings: checked.Warnings}
	writeFile := func() (*fleetv1.ReceiversFile, error) {
		w.Draft.Body = []byte(out.GetText())
		w.Draft.Secret = w.Draft.Body
		v, err := w.Write(ctx)
		out.Revision = v.GetRevision()
		return out, err
	}

	file, err := receivers.Parse(text)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%w", err).Try("again after saving it as UTF-8")
	}

	if err := e.prepareFile(ctx, file, "", old); err != nil {
		return nil, err
	}

	// Replace the secrets by placeholders.
	file.InheritSecrets(old.File, revision)
	reusedSecrets := file.Names()
	// A later revision of the file may have deleted these secrets, so write only on top of this
	// revision.
	if len(reusedSecrets) > 0 {
		w.IfRevision = &revision
	}
	_, key, err := e.Caller.Admin(ctx)
	if err != nil {
		return nil, err
	}
	secrets, cutComments := file.Hide(key.Seed())
	if out.Text, err = file.Text(); err != nil {
		return nil, err
	}

	out.Items = file.Items()
	if cutComments > 0 {
		out.Warnings = append(out.Warnings, fmt.Sprintf("comments are not sealed, so those that may hold a secret were cut off: %d", cutComments))
	}
	if len(out.GetText()) > receivers.MaxFile {
		return nil, fault.New(fault.Invalid, "with its placeholders the file is larger than %d KiB", receivers.MaxFile>>10).Try("a shorter file")
	}

	// The file is unchanged. With ComparesBody, the writer signs no new revision for an equal text.
	if out.GetText() == old.text && e.areSecretsIntact(ctx, file.Names()) {
		out.Unchanged = true
		w.IfRevision = &revision
		w.ComparesBody = true
	}
	if dryRun || out.GetUnchanged() {
		return writeFile()
	}

	// Store the secrets before the file that refers to them, and delete unused secrets last.
	if err := e.putSecrets(ctx, secrets, slices.Contains(reusedSecrets, receivers.WholeFileName(revision)), revision); err != nil {
		return nil, err
	}
	if _, err := writeFile(); err != nil {
		return nil, err
	}
	if err := e.deleteUnusedSecrets(ctx, old.Names()); err != nil {
		out.Warnings = append(out.Warnings, fmt.Sprintf("secrets that are no longer used stay until the next change: %v", err))
	}
	return out, nil
}

// areSecretsIntact reports whether the file in force can stay without being sealed again. That
// requires that no former controller can open it, and that the controllers have all the named
// secrets.
func (e *Editor) areSecretsIntact(ctx context.Context, names []string) bool {
	inForce, err := e.Receivers(ctx)
	if err != nil || len(inForce.GetExposedTo()) > 0 {
		return false
	}

	stored, err := e.List(ctx, fleet.ReceiverSecretDocument)
	for _, secret := range stored {
		names = slices.DeleteFunc(names, func(name string) bool { return name == secret.GetName() })
	}
	return err == nil && len(names) == 0
}

// putSecrets seals each secret in a document of its own. If keepOldFile is true, it also calls
// keepFileAsSecret for the given revision.
func (e *Editor) putSecrets(ctx context.Context, secrets map[string][]byte, keepOldFile bool, revision uint64) error {
	var g errgroup.Group
	g.SetLimit(maxParallelSecrets)
	for _, name := range slices.Sorted(maps.Keys(secrets)) {
		g.Go(func() error {
			_, err := e.Write(ctx, document.Draft{Kind: fleet.ReceiverSecretDocument, Name: name, Secret: secrets[name]}, nil)
			return err
		})
	}
	if keepOldFile {
		g.Go(func() error { return e.keepFileAsSecret(ctx, revision) })
	}
	return g.Wait()
}

// keepFileAsSecret stores the sealed text of the file in force as a secret, without opening it.
// That is needed if the file was sealed as a whole, and the new file's placeholders refer to
// secrets within it.
func (e *Editor) keepFileAsSecret(ctx context.Context, revision uint64) error {
	r, err := e.Store().Read(ctx, &fleetv1.ReadDocumentsRequest{Kind: fleet.ReceiversDocument, Sealed: true})
	if err != nil {
		return err
	}

	for _, raw := range r.GetVersions() {
		var stored warrenv1.StoredDocument
		if err := proto.Unmarshal(raw, &stored); err != nil {
			return err
		}
		v, err := document.Open(&stored, e.View.Now().Log)
		if err == nil && v.Kind == fleet.ReceiversDocument && v.Revision == revision {
			_, err := e.Write(ctx, document.Draft{Kind: fleet.ReceiverSecretDocument, Name: receivers.WholeFileName(revision), SecretOf: v}, nil)
			return err
		}
	}
	return documents.Overtaken("revision %d of the receivers is no longer in force", revision)
}

// deleteUnusedSecrets deletes the secrets that the file in force does not refer to. usedBefore
// lists the secrets of the previous file. Any other secret is kept for unusedSecretGrace, because
// another admin may be about to store a file that refers to it.
func (e *Editor) deleteUnusedSecrets(ctx context.Context, usedBefore []string) error {
	stored, err := e.Read(ctx, fleet.ReceiverSecretDocument, nil)
	if err != nil || len(stored.Versions) == 0 {
		return err
	}

	// Wait until the controller has caught up, since it could otherwise return an older file.
	ledger, err := e.Proposer.Ledger(ctx, proposer.PendingClaims)
	if err != nil {
		return err
	}
	if _, err := e.Store().Await(ctx, &fleetv1.AwaitDocumentsRequest{Revision: ledger.GetRevision()}); err != nil {
		return err
	}

	file, err := e.receiversInForce(ctx, "")
	if err != nil {
		return err
	}
	used := file.Names()

	var g errgroup.Group
	g.SetLimit(maxParallelSecrets)
	for _, v := range stored.Versions {
		if name := v.GetName(); !slices.Contains(used, name) && (slices.Contains(usedBefore, name) || stored.Now.Sub(time.UnixMilli(v.GetTime())) > unusedSecretGrace) {
			g.Go(func() error {
				_, err := e.Delete(ctx, fleet.ReceiverSecretDocument, name)
				return err
			})
		}
	}
	return g.Wait()
}

// DeleteReceivers removes the receivers file with its secrets.
func (e *Editor) DeleteReceivers(ctx context.Context) (*fleetv1.DocumentVersion, error) {
	old, err := e.receiversInForce(ctx, "")
	if err != nil {
		return nil, err
	}
	v, err := e.Delete(ctx, fleet.ReceiversDocument, "")
	if err != nil {
		return nil, err
	}
	return v, e.deleteUnusedSecrets(ctx, old.Names())
}
