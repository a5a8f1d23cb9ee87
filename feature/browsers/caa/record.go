package caa

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// placeholder stands for a certificate authority that only the technician knows.
const placeholder = "YOUR-CA"

// Record is one CAA record. Its tag is in lower case.
type Record struct{ Tag, Value string }

// Account is an ACME account. The zero value stands for a node that orders no certificates.
type Account struct {
	// Issuers are the names of its certificate authority in CAA records.
	Issuers []string `json:"issuers,omitempty"`
	URL     string   `json:"url,omitempty"`
}

// Wanted is the record that admits only this account, as a zone file writes it. Without an
// account it admits only those who can change the zone, and the authority is left to fill in.
func (a Account) Wanted() string {
	if len(a.Issuers) == 0 {
		return fmt.Sprintf(`0 issue "%s; validationmethods=dns-01"`, placeholder)
	}
	return fmt.Sprintf(`0 issue "%s; accounturi=%s"`, a.Issuers[0], a.URL)
}

// Check returns nil if a name's records admit this account, and no other account that can only
// answer the name's traffic. Records for wildcards do not count, since those need a change of the zone.
func (a Account) Check(records []Record) error {
	var restricted, admitted bool
	for _, record := range records {
		if record.Tag != "issue" {
			continue
		}
		restricted = true
		issue := parseIssue(record.Value)
		switch {
		case strings.EqualFold(issue.issuer, placeholder):
			return fmt.Errorf("the CAA record still has %s in place of your certificate authority's name", placeholder)
		case issue.issuer == "", slices.Equal(issue.methods, []string{"dns-01"}):
		case issue.account == "":
			return fmt.Errorf("the CAA record %.200q admits any account, so the ingress could get a certificate", record.Value)
		case a.URL == "": // the account belongs to the program that writes the certificate's files
		case issue.account != a.URL || !slices.Contains(a.Issuers, issue.issuer):
			return fmt.Errorf("the CAA record %.200q names another account or authority than this machine's", record.Value)
		case issue.methods == nil || slices.Contains(issue.methods, "tls-alpn-01"):
			admitted = true
		}
	}
	switch {
	case !restricted:
		return errors.New("no CAA record limits who gets a certificate, so the ingress could get one")
	case a.URL != "" && !admitted:
		return errors.New("the CAA records do not let this machine get a certificate")
	}
	return nil
}

// issue is the value of a record with the tag "issue". Without an issuer it admits nobody.
type issue struct {
	issuer, account string
	methods         []string // nil admits all
}

func parseIssue(value string) issue {
	issuer, parameters, _ := strings.Cut(value, ";")
	parsed := issue{issuer: strings.ToLower(strings.TrimSpace(issuer))}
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
