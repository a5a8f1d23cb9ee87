package fleet

import (
	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
)

// The kinds of documents that people sign.
const (
	RulesDocument     = "rules"     // a Prometheus rule file
	ReceiversDocument = "receivers" // the recipients of alerts; sealed to the controllers
	StorageDocument   = "storage"   // retention and remote storage; sealed to the controllers
	SilenceDocument   = "silence"   // a silence, a maintenance window or an acknowledgement
	SearchDocument    = "search"    // a saved search
	ReportDocument    = "report"    // a report that is sent on a schedule
	ScriptDocument    = "script"    // a script of the library; not in the Roster
	CustomerDocument  = "customer"  // a customerv1.Profile, under the customer's code

	SearchAlertDocument    = "search-alert"    // a fleetv1.SearchAlert, under the name of its saved search
	FeedsDocument          = "feeds"           // a fleetv1.FeedSettings
	AcceptanceDocument     = "acceptance"      // a fleetv1.Acceptance
	ThresholdsDocument     = "thresholds"      // a fleetv1.Adjustments
	ReceiverSecretDocument = "receiver-secret" // the secret behind a placeholder in the receivers file

	// A customer's own thresholds and receivers. The customer's managers write these documents, and
	// each is named by the customer's code.
	CustomerThresholdsDocument = "customer-thresholds"
	CustomerReceiversDocument  = "customer-receivers"
)

// DocumentsOfKind returns the documents of one kind.
func (r *Roster) DocumentsOfKind(kind string) []*fleetv1.Document {
	var out []*fleetv1.Document
	for _, d := range r.GetDocuments() {
		if d.GetKind() == kind {
			out = append(out, d)
		}
	}
	return out
}

// ReceiversTime returns when the newest receivers file was stored, in Unix milliseconds. Both the
// mesh's file and the customers' own files count.
func (r *Roster) ReceiversTime() int64 {
	var newest int64
	for _, d := range r.GetDocuments() {
		if d.GetKind() == ReceiversDocument || d.GetKind() == CustomerReceiversDocument {
			newest = max(newest, d.GetTime())
		}
	}
	return newest
}

// ReadDocument decodes the document of the given kind and name into body. It reports whether the
// document exists and could be decoded.
func (r *Roster) ReadDocument(kind, name string, body proto.Message) bool {
	for _, d := range r.DocumentsOfKind(kind) {
		if d.GetName() == name {
			return proto.Unmarshal(d.GetBody(), body) == nil
		}
	}
	return false
}
