package fakefeed

import (
	"archive/zip"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
	"time"
)

// Record is an advisory in the Open Source Vulnerability (OSV) format.
type Record struct {
	ID       string     `json:"id"`
	Summary  string     `json:"summary,omitempty"`
	Details  string     `json:"details,omitempty"`
	Modified time.Time  `json:"modified"`
	Upstream []string   `json:"upstream,omitempty"`
	Related  []string   `json:"related,omitempty"`
	Severity []Severity `json:"severity,omitempty"`
	Affected []Affected `json:"affected"`
	// Withdrawn is zero unless the record has been withdrawn.
	Withdrawn time.Time `json:"withdrawn,omitzero"`
}

// Severity is a score of a Record.
type Severity struct {
	Type  string `json:"type"`
	Score string `json:"score"`
}

// Affected is one package that a Record applies to.
type Affected struct {
	// Ecosystem names the distribution and its release, such as "Debian:12".
	Ecosystem, Package string
	// Introduced and Fixed are versions. Introduced is empty if the first version is already
	// affected, and Fixed is empty if there is no fix.
	Introduced, Fixed string
	// Urgency is the urgency that Debian has assigned.
	Urgency string
}

// MarshalJSON implements json.Marshaler.
func (a Affected) MarshalJSON() ([]byte, error) {
	type object = map[string]any
	events := []object{{"introduced": cmp.Or(a.Introduced, "0")}}
	if a.Fixed != "" {
		events = append(events, object{"fixed": a.Fixed})
	}

	return json.Marshal(object{
		"package":            object{"ecosystem": a.Ecosystem, "name": a.Package},
		"ranges":             []object{{"type": "ECOSYSTEM", "events": events}},
		"ecosystem_specific": object{"urgency": cmp.Or(a.Urgency, "not yet assigned")},
	})
}

// Debian12 returns Debian's record of a CVE in one source package of Debian 12. fixed is the
// version with the fix.
func Debian12(cve, source, fixed string) Record {
	return Record{ID: "DEBIAN-" + cve, Upstream: []string{cve}, Affected: []Affected{{Ecosystem: "Debian:12", Package: source, Fixed: fixed}}}
}

// WriteZip writes an OSV feed, which is a ZIP archive of records. Records without a date get the
// date modified.
func WriteZip(w io.Writer, modified time.Time, records iter.Seq[Record]) error {
	archive := zip.NewWriter(w)
	for record := range records {
		if record.Modified.IsZero() {
			record.Modified = modified.UTC()
		}
		file, err := archive.Create(record.ID + ".json")
		if err != nil {
			return err
		}
		if err := json.NewEncoder(file).Encode(record); err != nil {
			return err
		}
	}
	return archive.Close()
}

// Zip returns the archive that WriteZip would write.
func Zip(modified time.Time, records ...Record) []byte {
	var content bytes.Buffer
	_ = WriteZip(&content, modified, slices.Values(records)) // writing to a buffer cannot fail
	return content.Bytes()
}

// KEV returns CISA's catalogue of Known Exploited Vulnerabilities, with the given CVEs.
func KEV(released time.Time, cves ...string) []byte {
	entries := make([]string, len(cves))
	for i, cve := range cves {
		entries[i] = fmt.Sprintf(`{"cveID": %q}`, cve)
	}
	return fmt.Appendf(nil, `{"dateReleased": %q, "count": %d, "vulnerabilities": [%s]}`, released.UTC().Format(time.RFC3339), len(cves), strings.Join(entries, ", "))
}

// WindowsFix is an update that closes a CVE in one of Microsoft's products.
type WindowsFix struct {
	CVE, Product string
	// Article is the update's number in Microsoft's knowledge base. It is empty if there is no
	// update.
	Article, Build string
	Hotpatch       bool
}

// Month returns Microsoft's CVRF document for the month of the date released, with the given fixes.
func Month(released, revised time.Time, fixes ...WindowsFix) []byte {
	const dateLayout = "2006-01-02T15:04:05"
	text := fmt.Appendf(nil, `<cvrfdoc><DocumentTracking><Identification><ID>%s</ID></Identification>`+
		`<InitialReleaseDate>%s</InitialReleaseDate><CurrentReleaseDate>%s</CurrentReleaseDate></DocumentTracking><ProductTree>`,
		released.UTC().Format("2006-Jan"), released.UTC().Format(dateLayout), revised.UTC().Format(dateLayout))
	for id, fix := range fixes {
		text = fmt.Appendf(text, `<FullProductName ProductID="%d">%s</FullProductName>`, id, fix.Product)
	}
	text = append(text, "</ProductTree>"...)

	for id, fix := range fixes {
		text = fmt.Appendf(text, `<Vulnerability><CVE>%s</CVE><ProductStatuses><Status Type="Known Affected"><ProductID>%d</ProductID></Status></ProductStatuses>`+
			`<Threats><Threat Type="Severity"><Description>Important</Description><ProductID>%[2]d</ProductID></Threat></Threats><Remediations>`, fix.CVE, id)
		kind := "Security Update"
		if fix.Hotpatch {
			kind = "Security Hotpatch Update"
		}
		if fix.Article != "" {
			text = fmt.Appendf(text, `<Remediation Type="Vendor Fix"><Description>%s</Description><ProductID>%d</ProductID><SubType>%s</SubType><FixedBuild>%s</FixedBuild></Remediation>`,
				fix.Article, id, kind, fix.Build)
		}
		text = append(text, "</Remediations></Vulnerability>"...)
	}
	return append(text, "</cvrfdoc>"...)
}
