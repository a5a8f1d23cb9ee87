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

// osvRecord has those fields of the OSV schema (https://ossf.github.io/osv-schema) that warren
// uses.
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

// cvesAndAdvisory returns the CVEs that a record is about, and the ID of its advisory. There are no
// CVEs if the record is withdrawn or announces no security update. advisory is empty for a tracker
// record, which is the distribution's own record of one CVE.
func (record *osvRecord) cvesAndAdvisory() (cves []string, advisory string) {
	// LSN records are live patches, which name no package version.
	if record.Withdrawn != "" || strings.HasPrefix(record.ID, "LSN-") {
		return nil, ""
	}
	if own := cvesAmong([]string{record.ID}); len(own) > 0 {
		return own, ""
	}

	// "related" can list vulnerabilities that the record is not about, so use it only if the other
	// fields name no CVE.
	cves = cvesAmong(slices.Concat(record.Upstream, record.Aliases))
	if len(cves) == 0 {
		cves = cvesAmong(record.Related)
	}
	if len(cves) == 0 && vulnerability.IsAdvisory(record.ID) {
		cves = []string{record.ID}
	}
	return cves, fmt.Sprintf("%.64s", record.ID)
}

// cvesAmong returns the CVEs in a list of IDs, sorted and without duplicates. It removes the
// prefixes "DEBIAN-" and "UBUNTU-".
func cvesAmong(ids []string) (cves []string) {
	for _, id := range ids {
		if cve := strings.TrimPrefix(strings.TrimPrefix(id, "DEBIAN-"), "UBUNTU-"); vulnerability.IsCVE(cve) {
			cves = append(cves, cve)
		}
	}
	slices.Sort(cves)
	return slices.Compact(cves)
}

// moduleStreams returns the module streams that the summary of an AlmaLinux record names, such as
// nodejs:18 in "Important: nodejs:18 security update". If there are none, it returns one empty
// string.
func (record *osvRecord) moduleStreams(feed string) (streams []string) {
	for word := range strings.FieldsSeq(record.Summary) {
		word, _, _ = strings.Cut(word, "/") // a package can follow, as in "httpd:2.4/mod_http2"
		word = strings.TrimRight(word, ",:")
		isStream := feed == vulnerability.AlmaLinux && strings.Count(word, ":") == 1 && word != record.ID && len(word) <= maxNameLength
		if isStream {
			streams = append(streams, word)
		}
	}
	if len(streams) == 0 {
		return []string{""}
	}
	return streams
}

// urgencyOf returns the urgency that the distribution gives to an affected package, or else the
// rating of the record's CVSS score.
func (record *osvRecord) urgencyOf(affected *osvAffected) vulnerability.Urgency {
	almaLinuxRating, _, _ := strings.Cut(record.Summary, ":") // as in "Important: glibc security update"
	ratings := []string{affected.Specific.Urgency, affected.Specific.Priority, almaLinuxRating}
	var vectors []string
	for _, severity := range slices.Concat(affected.Severity, record.Severity) {
		if severity.Type == "CVSS_V3" {
			vectors = append(vectors, severity.Score)
		} else {
			ratings = append(ratings, severity.Score)
		}
	}

	for _, rating := range ratings {
		if urgency := vulnerability.ParseUrgency(rating); urgency != vulnerability.Unrated {
			return urgency
		}
	}
	return vulnerability.ParseUrgency(rateVector(cmp.Or(vectors...)))
}

// rateVector returns the rating, such as "HIGH", of a CVSS 3.0 or 3.1 vector. It returns "" for any
// other text.
func rateVector(vector string) string {
	score := -1.0
	if parsed, err := cvss31.ParseVector(vector); err == nil {
		score = parsed.BaseScore()
	} else if parsed, err := cvss30.ParseVector(vector); err == nil {
		score = parsed.BaseScore()
	}

	rating, _ := cvss31.Rating(score) // the rating is empty for -1
	return rating
}

// rangeEntries returns a copy of template for each range of affected versions, with the range's
// versions filled in.
func (affected *osvAffected) rangeEntries(template vulnerability.Entry) (entries []vulnerability.Entry) {
	for _, r := range affected.Ranges {
		if r.Type != "ECOSYSTEM" {
			continue
		}

		// The events come in order. "introduced" opens a range, and "fixed" or "last_affected"
		// closes it. The version "0" means that the range has no lower bound.
		isRangeOpen := false
		for _, event := range r.Events {
			if event.Introduced != "" || !isRangeOpen {
				entries = append(entries, template)
			}
			last := &entries[len(entries)-1]
			if event.Introduced != "" && event.Introduced != "0" {
				last.Introduced = event.Introduced
			}
			last.Fixed = event.Fixed
			last.LastAffected = event.LastAffected
			isRangeOpen = event.Fixed == "" && event.LastAffected == ""
		}
	}
	return entries
}
