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

// cvrfDocument is one month of Microsoft's feed, in the format CVRF 1.1. It has only the elements
// that warren uses.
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

// monthIDLayout is the time layout of Microsoft's ID for a month.
const monthIDLayout = "2006-Jan"

// ErrNoWindows is the error for a month that lists no vulnerability of Windows. That is normal
// until the month's second Tuesday.
var ErrNoWindows = errors.New("it has no vulnerability of Windows")

// reduceCVRF builds the part for one month of Microsoft's feed.
func reduceCVRF(text []byte, now time.Time) (*fleetv1.FeedPart, error) {
	var document cvrfDocument
	err := nesting.XML(text, maxItems).Decode(&document)
	// XML whose root is not cvrfdoc is some other format. A file with too many elements is reported
	// as such below, whatever its root.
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

	productNames := map[string]string{}
	for _, product := range document.Products {
		productNames[product.ID] = vulnerability.WindowsProduct(product.Name)
	}

	var index vulnerability.IndexBuilder
	header := &fleetv1.FeedPartHeader{Feed: vulnerability.MSRC, Release: month.Format(vulnerability.MonthLayout)}
	for i := range document.Vulnerabilities {
		if document.Vulnerabilities[i].addTo(&index, productNames) {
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

// addTo adds an entry to index for each fix of each affected Windows product, and reports whether
// there is such a product. productNames maps Microsoft's product IDs to the names from
// vulnerability.WindowsProduct, which are empty for other products.
func (v *cvrfVulnerability) addTo(index *vulnerability.IndexBuilder, productNames map[string]string) (affectsWindows bool) {
	if !vulnerability.IsCVE(v.CVE) { // an advisory such as ADV990001, which asks for no update
		return false
	}

	for _, status := range v.Statuses {
		for _, id := range status.Products {
			if status.Type != "Known Affected" || productNames[id] == "" {
				continue
			}
			for _, entry := range v.entriesFor(id) {
				index.Add(productNames[id], entry)
			}
			affectsWindows = true
		}
	}
	return affectsWindows
}

// entriesFor returns an entry for each fix of a product. If the product has no fix, it returns a
// single entry that names none.
func (v *cvrfVulnerability) entriesFor(productID string) (entries []vulnerability.Entry) {
	template := vulnerability.Entry{CVE: v.CVE}
	for _, threat := range v.Threats {
		if threat.Type == "Severity" && slices.Contains(threat.Products, productID) {
			template.Urgency = vulnerability.ParseUrgency(threat.Description)
		}
	}

	for _, fix := range v.Remediations {
		if fix.Type != "Vendor Fix" || !slices.Contains(fix.Products, productID) {
			continue
		}

		entry := template
		entry.Advisory = fmt.Sprintf("%.64s", strings.TrimSpace(fix.Description))
		if strings.Trim(entry.Advisory, "0123456789") == "" {
			entry.Advisory = "KB" + entry.Advisory
		}
		// Microsoft sometimes appends invisible characters to a build number.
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
