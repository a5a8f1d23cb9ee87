package feed

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	cvss30 "github.com/pandatix/go-cvss/30"
	cvss31 "github.com/pandatix/go-cvss/31"

	"warren/fleet/vulnerability"
)

// osvRecord has the fields of the OSV schema (https://ossf.github.io/osv-schema) that are used.
type osvRecord struct {
	ID        string        `json:"id"`
	Summary   string        `json:"summary"`
	Modified  string        `json:"modified"`
	Published string        `json:"published"`
	Withdrawn string        `json:"withdrawn"`
	Upstream  []string      `json:"upstream"`
	Aliases   []string      `json:"aliases"`
	Related   []string      `json:"related"`
	Severity  []osvSeverity `json:"severity"`
	Affected  []osvAffected `json:"affected"`
}

type osvSeverity struct {
	Type  string `json:"type"`
	Score string `json:"score"`
}

type osvAffected struct {
	Package struct {
		Ecosystem string `json:"ecosystem"`
		Name      string `json:"name"`
	} `json:"package"`
	Ranges []struct {
		Type   string     `json:"type"`
		Events []osvEvent `json:"events"`
	} `json:"ranges"`
	Severity []osvSeverity `json:"severity"`
	Specific struct {
		Urgency  string `json:"urgency"`
		Priority string `json:"ubuntu_priority"`
	} `json:"ecosystem_specific"`
}

type osvEvent struct {
	Introduced   string `json:"introduced"`
	Fixed        string `json:"fixed"`
	LastAffected string `json:"last_affected"`
}

// identify returns the CVEs that a record is about, which are none if it is withdrawn or announces no security
// update. advisory is the record's ID, or empty if it is the distribution's own record of one CVE.
func (record *osvRecord) identify() (cves []string, advisory string) {
	if record.Withdrawn != "" || strings.HasPrefix(record.ID, "LSN-") { // a live patch has no version of the package
		return nil, ""
	}
	if own := cvesAmong([]string{record.ID}); len(own) > 0 {
		return own, ""
	}

	// "related" also lists vulnerabilities that the record is not about, unless the other fields are missing.
	cves = cvesAmong(slices.Concat(record.Upstream, record.Aliases))
	if len(cves) == 0 {
		cves = cvesAmong(record.Related)
	}
	if len(cves) == 0 && vulnerability.IsAdvisory(record.ID) {
		cves = []string{record.ID}
	}
	return cves, fmt.Sprintf("%.64s", record.ID)
}

// cvesAmong returns the CVEs in a list of IDs, each once. They may stand behind "DEBIAN-" or "UBUNTU-".
func cvesAmong(ids []string) (cves []string) {
	for _, id := range ids {
		if cve := strings.TrimPrefix(strings.TrimPrefix(id, "DEBIAN-"), "UBUNTU-"); vulnerability.IsCVE(cve) {
			cves = append(cves, cve)
		}
	}
	slices.Sort(cves)
	return slices.Compact(cves)
}

// modules returns the streams that the summary of one of AlmaLinux's records names, as in "Important:
// nodejs:18 security update". Without any it returns one empty name.
func (record *osvRecord) modules(feed string) (streams []string) {
	for word := range strings.FieldsSeq(record.Summary) {
		word, _, _ = strings.Cut(word, "/") // a package can follow, as in "httpd:2.4/mod_http2"
		word = strings.TrimRight(word, ",:")
		isStream := feed == vulnerability.AlmaLinux && strings.Count(word, ":") == 1 && word != record.ID && len(word) <= maxWord
		if isStream {
			streams = append(streams, word)
		}
	}
	if len(streams) == 0 {
		return []string{""}
	}
	return streams
}

// urgencyOf returns the maker's urgency for a package, or else the rating of the record's CVSS score.
func (record *osvRecord) urgencyOf(affected *osvAffected) vulnerability.Urgency {
	almaLinuxWord, _, _ := strings.Cut(record.Summary, ":") // as in "Important: glibc security update"
	words := []string{affected.Specific.Urgency, affected.Specific.Priority, almaLinuxWord}
	var vectors []string
	for _, severity := range slices.Concat(affected.Severity, record.Severity) {
		if severity.Type == "CVSS_V3" {
			vectors = append(vectors, severity.Score)
		} else {
			words = append(words, severity.Score)
		}
	}

	for _, word := range words {
		if urgency := vulnerability.ParseUrgency(word); urgency != vulnerability.Unrated {
			return urgency
		}
	}
	return vulnerability.ParseUrgency(rateVector(cmp.Or(vectors...)))
}

// rateVector returns a word such as "HIGH" for a vector of CVSS 3.0 or 3.1, or "" for any other text.
func rateVector(vector string) string {
	score := -1.0
	if parsed, err := cvss31.ParseVector(vector); err == nil {
		score = parsed.BaseScore()
	} else if parsed, err := cvss30.ParseVector(vector); err == nil {
		score = parsed.BaseScore()
	}

	rating, _ := cvss31.Rating(score) // it is empty for -1
	return rating
}

// ranges returns a copy of template for each range of affected versions.
func (affected *osvAffected) ranges(template vulnerability.Entry) (entries []vulnerability.Entry) {
	for _, r := range affected.Ranges {
		if r.Type != "ECOSYSTEM" {
			continue
		}

		isOpen := false
		for _, event := range r.Events {
			if event.Introduced != "" || !isOpen {
				entries = append(entries, template)
			}
			last := &entries[len(entries)-1]
			if event.Introduced != "" && event.Introduced != "0" {
				last.Introduced = event.Introduced
			}
			last.Fixed = event.Fixed
			last.LastAffected = event.LastAffected
			isOpen = event.Fixed == "" && event.LastAffected == ""
		}
	}
	return entries
}
