package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
)

// silenceKind is the document kind of silences, acknowledgements and maintenance windows.
const silenceKind = "silence"

// silenceVersion is what the audit log holds of such a document.
type silenceVersion struct{ id, sha256 string }

func silenceVersionOf(r *warrenv1.AuditRecord) (silenceVersion, bool) {
	id, ok := strings.CutPrefix(r.GetTarget().GetName(), silenceKind+" ")
	hash := valuesOf(r.GetAfter())["sha256"]
	return silenceVersion{id, hash}, ok && hash != "" && r.GetAct() == warrenv1.AuditAct_AUDIT_ACT_DOCUMENT_CHANGED
}

// silenceTexts describes the silences in force, if records mention any. Where they
// cannot be read, the records are shown as they are.
func silenceTexts(ctx context.Context, c *client.Local, records []*warrenv1.AuditRecord) map[silenceVersion]string {
	if !slices.ContainsFunc(records, func(r *warrenv1.AuditRecord) bool {
		_, ok := silenceVersionOf(r)
		return ok
	}) {
		return nil
	}
	entries, _ := c.Silences.List(ctx, &fleetv1.ListSilencesRequest{})
	byID := map[string]string{}
	for _, e := range entries.GetSilences() {
		text := e.GetKind() + " of " + silenced(e)
		if e.GetKind() == "maintenance" {
			text += " from " + clock(millis(e.GetStart()))
		}
		text += " until " + silenceEnd(e)
		if e.GetReason() != "" {
			text += fmt.Sprintf(", reason %q", e.GetReason())
		}
		byID[e.GetId()] = text
	}
	// The hashes are read last: an entry that was replaced meanwhile matches no record.
	documents, _ := c.Documents.List(ctx, &fleetv1.ListDocumentsRequest{Kind: silenceKind})
	out := map[silenceVersion]string{}
	for _, d := range documents.GetDocuments() {
		out[silenceVersion{d.GetName(), fmt.Sprintf("%x", sha256.Sum256(d.GetBody()))}] = byID[d.GetName()]
	}
	return out
}
