package feed

import (
	"encoding/xml"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/vulnerability"
	"warren/internal/nesting"
)

// cvrfDocument has the elements of one month of Microsoft's feed that are used. Its format is CVRF 1.1.
type cvrfDocument struct {
	XMLName  xml.Name
	ID       string `xml:"DocumentTracking>Identification>ID"`
	Released string `xml:"DocumentTracking>InitialReleaseDate"`
	Revised  string `xml:"DocumentTracking>CurrentReleaseDate"`
	Products []struct {
		ID   string `xml:"ProductID,attr"`
		Name string `xml:",chardata"`
	} `xml:"ProductTree>FullProductName"`
	Vulnerabilities []cvrfVulnerability `xml:"Vulnerability"`
}

type cvrfVulnerability struct {
	CVE      string `xml:"CVE"`
	Statuses []struct {
		Type     string   `xml:"Type,attr"`
		Products []string `xml:"ProductID"`
	} `xml:"ProductStatuses>Status"`
	Threats []struct {
		Type        string   `xml:"Type,attr"`
		Description string   `xml:"Description"`
		Products    []string `xml:"ProductID"`
	} `xml:"Threats>Threat"`
	Remediations []cvrfRemediation `xml:"Remediations>Remediation"`
}

type cvrfRemediation struct {
	Type string `xml:"Type,attr"`
	// Description is the number of the update's article in the knowledge base.
	Description string   `xml:"Description"`
	Products    []string `xml:"ProductID"`
	SubType     string   `xml:"SubType"`
	FixedBuild  string   `xml:"FixedBuild"`
}

// monthIDLayout is how Microsoft names a month.
const monthIDLayout = "2006-Jan"

// ErrNoWindows is the error for a month that has nothing on Windows, as each has until its second Tuesday.
var ErrNoWindows = errors.New("it has no vulnerability of Windows")

func reduceCVRF(text []byte, now time.Time) (*fleetv1.FeedPart, error) {
	var document cvrfDocument
	err := nesting.XML(text, maxItems).Decode(&document)
	if document.XMLName.Local != "cvrfdoc" && !errors.Is(err, nesting.ErrTooWide) {
		return nil, errUnknownFormat
	}
	if err != nil {
		return nil, describeDamage(err)
	}

	month, err := time.Parse(monthIDLayout, document.ID)
	if err != nil {
		return nil, fmt.Errorf("its ID is %.40q, and not a month such as 2026-May", document.ID)
	}

	products := map[string]string{}
	for _, product := range document.Products {
		products[product.ID] = vulnerability.WindowsProduct(product.Name)
	}

	var index vulnerability.IndexBuilder
	header := &fleetv1.FeedPartHeader{Feed: vulnerability.MSRC, Release: month.Format(vulnerability.MonthLayout)}
	for i := range document.Vulnerabilities {
		if document.Vulnerabilities[i].addTo(&index, products) {
			header.Records++
		}
	}
	if header.GetRecords() == 0 {
		return nil, ErrNoWindows
	}

	date := newestDate{now: now}
	date.add(document.Released)
	header.Released = date.newest
	date.add(document.Revised)
	header.AsOf = date.newest
	return newPart(header, index.Index())
}

// addTo adds an entry for each fix of each product, and reports whether Windows is affected. products has
// the names that vulnerability.WindowsProduct gives, by Microsoft's IDs.
func (v *cvrfVulnerability) addTo(index *vulnerability.IndexBuilder, products map[string]string) (affectsWindows bool) {
	if !vulnerability.IsCVE(v.CVE) { // an advisory such as ADV990001, which asks for no update
		return false
	}

	for _, status := range v.Statuses {
		for _, id := range status.Products {
			if status.Type != "Known Affected" || products[id] == "" {
				continue
			}
			for _, entry := range v.entriesOf(id) {
				index.Add(products[id], entry)
			}
			affectsWindows = true
		}
	}
	return affectsWindows
}

// entriesOf returns an entry for each fix of the product with an ID, or one without a fix.
func (v *cvrfVulnerability) entriesOf(product string) (entries []vulnerability.Entry) {
	template := vulnerability.Entry{CVE: v.CVE}
	for _, threat := range v.Threats {
		if threat.Type == "Severity" && slices.Contains(threat.Products, product) {
			template.Urgency = vulnerability.ParseUrgency(threat.Description)
		}
	}

	for _, fix := range v.Remediations {
		if fix.Type != "Vendor Fix" || !slices.Contains(fix.Products, product) {
			continue
		}

		entry := template
		entry.Advisory = fmt.Sprintf("%.64s", strings.TrimSpace(fix.Description))
		if strings.Trim(entry.Advisory, "0123456789") == "" {
			entry.Advisory = "KB" + entry.Advisory
		}
		// Some builds are followed by invisible characters.
		entry.Fixed = fmt.Sprintf("%.64s", strings.TrimFunc(fix.FixedBuild, func(r rune) bool { return !unicode.IsDigit(r) }))
		if strings.Contains(strings.ToLower(fix.SubType), "hotpatch") {
			entry.Flags = vulnerability.Hotpatch
		}
		entries = append(entries, entry)
	}

	if len(entries) == 0 {
		return []vulnerability.Entry{template}
	}
	return entries
}
