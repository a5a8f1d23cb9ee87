package caa

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// issuerPlaceholder appears in a suggested record where the technician has to fill in the name of
// their certificate authority.
const issuerPlaceholder = "YOUR-CA"

// Record is one CAA record. Its tag is in lower case.
type Record struct{ Tag, Value string }

// Account is an ACME account. The zero value stands for a node that orders no certificates.
type Account struct {
	// Issuers are the names that identify the account's certificate authority in CAA records.
	Issuers []string `json:"issuers,omitempty"`
	URL     string   `json:"url,omitempty"`
}

// RecommendedRecord returns the CAA record that admits only this account, in the syntax of a zone
// file. For the zero Account, the record admits only parties that can change the DNS zone, and has
// a placeholder for the certificate authority.
func (a Account) RecommendedRecord() string {
	if len(a.Issuers) == 0 {
		return fmt.Sprintf(`0 issue "%s; validationmethods=dns-01"`, issuerPlaceholder)
	}
	return fmt.Sprintf(`0 issue "%s; accounturi=%s"`, a.Issuers[0], a.URL)
}

// Check returns nil if a name's records let this account get a certificate, and do not let a
// stranger get one just by answering the name's traffic. Records for wildcard certificates are
// ignored, because getting such a certificate requires a change of the DNS zone.
func (a Account) Check(records []Record) error {
	var hasIssueRecord, admitsAccount bool
	for _, record := range records {
		if record.Tag != "issue" {
			continue
		}
		hasIssueRecord = true
		issue := parseIssue(record.Value)
		switch {
		case strings.EqualFold(issue.issuer, issuerPlaceholder):
			return fmt.Errorf("the CAA record still has %s in place of your certificate authority's name", issuerPlaceholder)
		// The record is safe: it admits nobody, or only parties that can change the zone.
		case issue.issuer == "", slices.Equal(issue.methods, []string{"dns-01"}):
		case issue.account == "":
			return fmt.Errorf("the CAA record %.200q admits any account, so the ingress could get a certificate", record.Value)
		case a.URL == "":
			// The node orders no certificates, so the record's account is taken to be that of the
			// program that writes the certificate files.
		case issue.account != a.URL || !slices.Contains(a.Issuers, issue.issuer):
			return fmt.Errorf("the CAA record %.200q names another account or authority than this machine's", record.Value)
		// The record names this account. It must also allow tls-alpn-01, the method by which the
		// node proves that it controls the name.
		case issue.methods == nil || slices.Contains(issue.methods, "tls-alpn-01"):
			admitsAccount = true
		}
	}

	switch {
	case !hasIssueRecord:
		return errors.New("no CAA record limits who gets a certificate, so the ingress could get one")
	case a.URL != "" && !admitsAccount:
		return errors.New("the CAA records do not let this machine get a certificate")
	}
	return nil
}

// issueValue is the parsed value of a record with the tag "issue". If issuer is empty, the record
// admits nobody.
type issueValue struct {
	issuer, account string
	methods         []string // the allowed validation methods; nil allows all
}

func parseIssue(value string) issueValue {
	issuer, parameters, _ := strings.Cut(value, ";")
	parsed := issueValue{issuer: strings.ToLower(strings.TrimSpace(issuer))}
	for parameter := range strings.SplitSeq(parameters, ";") {
		name, text, _ := strings.Cut(parameter, "=")
		text = strings.TrimSpace(text)
		switch strings.TrimSpace(name) {
		case "accounturi":
			parsed.account = text
		case "validationmethods":
			parsed.methods = append(parsed.methods, strings.Split(text, ",")...)
		}
	}
	return parsed
}
