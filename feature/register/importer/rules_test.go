package importer

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	registerv1 "warren/api/warren/register/v1"
	"warren/node/fault"
)

// TestRules has a file for each rule. Files before "---" are imported first.
func TestRules(t *testing.T) {
	for _, c := range []struct {
		name, table, file, summary, keys string
		rows                             []string
		option                           func(*request)
	}{
		// The shape of a file.
		{
			"titles, repeated headers and footnotes", "components",
			"Inventory\nCustomer:,Firm A\nName,Tag,Location\na,1,X\n\nInventory\nNAME,tag,Location\nb,2\nc\n\nPrices are without any tax\nPage 1 of 1\n",
			"3 new; 1 title; 2 title; 6 title; 7 header; 11 title; 12 title", "name|tag",
			[]string{"a|1", "b|2", "c|"},
			nil,
		},
		{
			"totals, but not products", "contracts",
			"Name;Cost (EUR);Seats\nTotal Security;5;1\nSum Tool;1;\nZwischensumme Köln;6;1\nb;2;\nTotal (3 items):;8,00 €;1\n;8;\n",
			"3 new; 4 total; 6 total; 7 total", "name|cost",
			[]string{"Total Security|EUR 5.00", "Sum Tool|EUR 1.00", "b|EUR 2.00"},
			nil,
		},
		{"a total after its amount", "contracts", "Cost,Contract\nEUR 5,A\nEUR 14,Total\n", "1 new; 3 total", "name", []string{"A"}, nil},
		{"a total with a remark", "contracts", "Contract,Cost,Notes\nA,EUR 5,\nTotal,EUR 5,excl. VAT\n", "1 new; 3 total", "name", []string{"A"}, nil},
		{
			"a subtotal", "components", "Name,Cost\nBerlin,EUR 5\nBerlin Total,EUR 5\nAntivirus Total,EUR 9\n", "2 new; 3 total", "name",
			[]string{"Berlin", "Antivirus Total"},
			nil,
		},
		{"a Wi-Fi key", "components", "Name,Wi-Fi Key,Cost （EUR）\nap,hunter22,5\n", "1 new; notes secret", "Wi-Fi Key|cost", []string{"|EUR 5.00"}, nil},
		{"a vendor called Total", "vendors", "Company,Phone\nTotal,0202 555 0100\n", "1 new", "name", []string{"Total"}, nil},
		{"too many cells", "components", "Name,Model\na,Tower 5, small\nb,x,,\n", "1 new; 2 held too-many-cells", "name", []string{"b"}, nil},
		{"values that look like headings", "components", "Name,Room\nComputer,Office\n", "1 new", "name|Room", []string{"Computer|Office"}, nil},
		{"only a header", "people", "Name,Email\n", "", "name", nil, nil},
		{"no known heading", "components", "Ding,Wo\na,Office\n", "asks columns", "name", nil, nil},

		// Columns.
		{
			"headings of other remote management products", "components", "hostname,site_name,make_model,Device Make,monitoring_type\na,Quay Street,Tower 5,Example,workstation\n",
			"1 new", "name|location|model|manufacturer|kind",
			[]string{"a|Quay Street|Tower 5|Example|desktop"},
			nil,
		},
		{
			"chosen columns", "components", "Ding,Wo,Name,Junk\na,Office,b,c\n", "1 new", "name|location|Name|Junk",
			[]string{"a|Office|b|"},
			mapping("ding", "name", "Wo", "Standort", "Junk", ""),
		},
		{
			"double and empty headings", "components", "name,name,,Rack,Rack,\na,b,c,d,e,f\n", "1 new", "name|name 2|Column C|Rack|Rack 2|Column F",
			[]string{"a|b|c|d|e|f"},
			nil,
		},
		{"an extra field keeps its spelling", "components", "Name,Rack\na,1\n---name,RACK\na,2\n", "1 changed", "Rack|RACK", []string{"2|"}, nil},
		{
			"units in headings", "contracts", "Vertrag;Laufzeit (Jahre);Verlängerung;Kündigungsfrist (Monate);Kosten pro Monat in €\na;3;1 Jahr;3;27,83\n",
			"1 new", "term_months|renews_months|notice|cost|billed",
			[]string{"36|12|3 months|EUR 27.83|monthly"},
			nil,
		},
		{"a notice without a unit", "contracts", "Name,Notice\na,3\n", "1 new; 2 Notice=3", "notice", []string{""}, nil},
		{"an owner who is a team", "components", "Name,Owner,Warranty\na,Provider,36\n", "1 new; 2 Warranty=36; notes warranty; notes months", "owner|Warranty", []string{"provider|36 months"}, nil},
		{
			"Snipe-IT's users", "people", "First Name,Last Name,Email,Username,Job Title,Password\nAnn,Lee,Ann Lee <a@x.example>,alee,Buyer,hunter2\nBo,Li,n/a,,,\nCy,Wu,cy,,,\n",
			"3 new; 4 Email=cy; notes secret", "name|email|role|Password",
			[]string{"Ann Lee|a@x.example|Buyer|", "Bo Li|||", "Cy Wu|||"},
			nil,
		},
		{"German names", "people", "Name;Vorname\nLee;Ann\n", "1 new", "name", []string{"Ann Lee"}, nil},
		{
			"NetBox", "components", "Name,Status,Tenant,Site,Location,Role,Manufacturer,Type,ID,Serial number\nsw1,Active,Firm B,HQ,,Access Switch,Acme,S24,7,N1\n",
			"1 new", "customer|state|location|kind|model|reference",
			[]string{"firm-b|in use|HQ|network device|S24|7"},
			nil,
		},
		{
			"ITFlow's assets", "components", "Name,Description,Type,Make,Model,Serial,OS,Purchase Date,Assigned To,Location,Physical Location,Notes\na,d,Laptop,M,N,S1,Linux,0000-00-00,,HQ,Desk,n\n",
			"1 new", "kind|manufacturer|location|Physical Location|note|Description|bought",
			[]string{"laptop|M|HQ|Desk|n|d|"},
			nil,
		},
		{
			"ITFlow's software", "contracts", "Name,Version,License Type,Seats,Key,Purchased,Expires\na,17.10,User,5,K-1,2026-01-02,2027-01-01\n",
			"1 new; notes secret", "kind|Version|Key|start|expires",
			[]string{"licence|17.10||2026-01-02|2027-01-01"},
			nil,
		},
		{"Lansweeper", "components", "AssetName;AssetTypename;IPAddress\np1;Printer;192.0.2.1\n", "1 new", "name|kind|IPAddress", []string{"p1|printer|192.0.2.1"}, nil},
		{
			"GLPI's finances", "components", "Name;Entity;Financial and administrative information - Date of purchase\na;Root entity;23-01-2026\n",
			"1 new; notes dmy", "customer|bought",
			[]string{"firm-a|2026-01-23"},
			nil,
		},

		// Dates and money.
		{"another column decides", "components", "Name,Bought,Seen\na,03/04/2026,1/23/26 9:00\n", "1 new; notes mdy", "bought|Seen", []string{"2026-03-04|1/23/26 9:00"}, nil},
		{"dates that contradict", "components", "Name,Bought\na,13/04/2026\nb,04/13/2026\n", "asks dates", "name", nil, nil},
		{"an order that one date defies", "components", "Name,Bought\na,13/04/2026\nb,04/13/2026\n", "2 new; 3 Bought=04/13/2026", "bought", []string{"2026-04-13", ""}, dates("dmy")},
		{
			"the cell, then the heading", "components", "Name,Cost (CHF)\na,£1\nb,2\n", "2 new", "cost", []string{"GBP 1.00", "CHF 2.00"}, currency("USD"),
		},
		{"the column, then the flag", "components", "Name,Cost\na,£1\nb,2\nc,$3\n", "3 new", "cost", []string{"GBP 1.00", "GBP 2.00", "USD 3.00"}, currency("USD")},
		{"two currencies name none", "components", "Name,Cost\na,£1\nb,€2\nc,3\n", "asks currency", "name", nil, nil},
		{"dollars among euros", "components", "Name,Cost\na,€1\nb,$2\n", "asks currency", "name", nil, nil},
		{"a sign names no currency", "components", "Name,Cost\nb,$2\n", "1 new; notes other-sign", "cost", []string{"EUR 2.00"}, currency("EUR")},
		{"a column of currencies", "components", "Name,Cost,Currency\na,1,gbp\nb,2,JPY\n", "2 new", "cost", []string{"GBP 1.00", "JPY 2"}, nil},
		{"only thousands", "components", "Name;Preis\na;1.250 €\nb;free\n", "2 new; 3 Preis=free; notes thousands", "cost", []string{"EUR 1250.00", ""}, nil},

		// Matching.
		{"empty cells", "components", "Tag,Name,Location\n1,a,X\n---Tag,Name,Location,Model\n1,,,M\n", "1 changed", "name|location|model", []string{"a|X|M"}, nil},
		{"a corrected serial number", "components", "Tag,Serial\n1,A1\n---Tag,Serial\n1,B1\n", "1 changed", "serial", []string{"B1"}, nil},
		{"the keys of two rows", "components", "Tag,Serial\n1,A1\n2,B1\n---Tag,Serial\n1,B1\n", "2 held several-rows; notes all-held", "tag|serial", []string{"1|A1", "2|B1"}, nil},
		{"a chain of keys", "components", "Tag,Serial,Model,Name\n1,,M,\n,S1,,a\n1,s 1,,\n", "1 new; 2 merged", "tag|serial|model|name", []string{"1|S1|M|a"}, nil},
		{"lines that meet in a row", "components", "Tag,Serial\n1,S1\n---Tag,Serial,Model\n1,,M\n,S1,N\n", "2 held contradiction; 3 held contradiction; notes all-held", "model", []string{""}, nil},
		{"a key never matches by name", "components", "Name\na\n---Name,Serial\na,S1\n", "1 new", "serial", []string{"", "S1"}, nil},
		{"a name alone", "components", "Name,Tag\nPC 1,1\n---Name,Model\npc1,M\n", "1 changed", "name|model", []string{"PC 1|M"}, nil},
		{"a name before its key", "components", "Name,Tag,Model\na,,M\na,1,\n", "1 new; 1 merged", "tag|model", []string{"1|M"}, nil},
		{"two rows of one name", "components", "Name,Tag\na,1\na,2\n---Name,Model\na,M\n", "2 held several-names; notes all-held", "model", []string{"", ""}, nil},
		{"two lines of one name", "components", "Name,Model\na,M\na,N\n", "2 held contradiction; 3 held contradiction; notes all-held", "name", nil, nil},
		{"lost serial numbers", "components", "Name,Serial\na,1.2E+11\na,1.2E+11\n", "2 new; 2 Serial=1.2E+11; 3 Serial=1.2E+11", "name|serial", []string{"a|", "a|"}, nil},
		{"placeholders", "components", "Name,Tag,Serial\na,n/a,Default string\nb,N/A,Default string\n", "2 new", "tag|serial", []string{"|", "|"}, nil},
		{"neither key nor name", "components", "Name,Model\n,M\n,M\n,N\n", "3 new", "model", []string{"M", "M", "N"}, nil},
		{"a vendor gains an address", "vendors", "Name\nAcme\n---Name,Email\nacme,a@x.example\n", "1 changed", "name|email", []string{"Acme|a@x.example"}, nil},
		{"customers are apart", "components", "Tag,Client\n1,firm-b\n1,\n1,Firm C\n1,-\n", "3 new; 4 held customer", "customer", []string{"", "firm-a", "firm-b"}, nil},
		{"a contract that ends before it starts", "contracts", "Name,Start,Expires\na,2024-05-01,2020-01-01\nb,2024-05-01,2025-04-30\n", "1 new; 2 held impossible", "name", []string{"b"}, nil},
		{"a row without a name", "vendors", "Name,Phone,Contact\nb,456,Bo\n,123,Al\n", "1 new; 3 held no-name", "name", []string{"b"}, nil},
		{"a negative cost", "contracts", "Name,Cost\na,-5 EUR\n", "1 new; 2 Cost=-5 EUR", "name|cost", []string{"a|"}, nil},
		{"a row that is too long", "runbooks", "Name,Text\na," + strings.Repeat("x", 70_000) + "\nb,x\n", "1 new; 2 held too-long", "name", []string{"b"}, nil},

		// Links.
		{
			"links to later lines", "components", "Name,Tag,Depends on\napp,,\"db, T2\"\ndb,,T2\nsrv,T2,app\nx,,nothing\ny,,y\n",
			"5 new; 5 Depends on=nothing; 6 Depends on=y", "name",
			[]string{"app", "db", "srv", "x", "y"},
			nil,
		},
		{"a cycle", "components", "Name,Needs\na,b\nb,a\n", "2 new", "name|needs", []string{"a|b", "b|a"}, nil},
		{"no vendor for a line that is held back", "components", "Tag,Vendor\n1,A\n1,B\n2,-\n", "1 new; 2 held contradiction; 3 held contradiction", "vendor", []string{""}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			files, options := strings.Split(c.file, "---"), slices.DeleteFunc([]func(*request){c.option}, func(o func(*request)) bool { return o == nil })
			for _, file := range files[:len(files)-1] {
				if _, err := w.try(c.table, file); err != nil {
					t.Fatal(err)
				}
			}
			w.load(c.table, files[len(files)-1], c.summary, options...)
			w.has(c.table, c.keys, c.rows...)
		})
	}
}

func TestRefusals(t *testing.T) {
	w := newWorld(t)
	for want, option := range map[string]func(*request){
		`no field "colour"`:      mapping("Name", "colour"),
		`no column "Farbe"`:      mapping("Farbe", "note"),
		"cannot both be the tag": mapping("Name", "tag", "Model", "tag"),
		"no order of dates":      dates("ymd"),
		"no currency":            currency("$"),
		"is empty":               func(r *request) { r.File = nil },
	} {
		if _, err := w.try("components", "Name,Model\na,b\n", option); fault.KindOf(err) != fault.Invalid || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
	w.has("", "name")
}

func TestSecretsStayOutWhateverIsChosen(t *testing.T) {
	w := newWorld(t)
	const file = "Root password: S3CRET\nProduct Key,Name,BitLocker recovery key,PIN\nS3CRET,a,S3CRET,S3CRET\nS3CRET\nS3CRET,b,S3CRET,S3CRET,S3CRET\n"
	v := w.load("components", file, "1 new; 5 held too-many-cells; 1 title; 4 title; notes secret; notes secret; notes secret", mapping("Product Key", "bought"))
	if text := fmt.Sprint(v, w.all()); strings.Contains(text, "S3CRET") {
		t.Error(text)
	}
}

func TestHolders(t *testing.T) {
	w := newWorld(t)
	w.loadPeople()
	w.AddRow("people", "firm-b", "name", "Other", "email", "other@firm-b.example")
	w.load("components", `Name,Checked Out To: Email,Checked Out To: First Name,Checked Out To: Last Name,Owner
a,,Pat,O'Example,
b,,,,"Przykładowa, Zofia"
c,,,,"Sample, Alex"
d,namesake@firm-a.example,Zofia,Przykładowa,
e,other@firm-b.example,,,
`, "5 new; 4 Owner=Sample, Alex; 5 Checked Out To: Email=namesake@firm-a.example; 6 Checked Out To: Email=other@firm-b.example")
	w.has("components", "name|holder", "a|Pat O'Example", "b|Zofia Przykładowa", "c|", "d|", "e|")
}

func TestDevicesAreMatched(t *testing.T) {
	w := newWorld(t)
	for i, serial := range []string{"S0", "S1", "S2", "Default string"} {
		w.Devices = append(w.Devices, &registerv1.Facts{Device: fmt.Sprint("d", i), Name: fmt.Sprint("pc", i), Customer: "firm-a", Serial: serial})
	}
	w.AddRow("components", "firm-a", "tag", "T2")
	w.load("components", "Name,Tag,Serial\n,T0,s0\npc1,,S1\n,T2,S2\nx,,Default string\n", "1 new; 2 changed; 1 unchanged")
	w.load("components", "Name,Location\nPC3,Attic\n", "1 changed")
	w.has("components", "name|tag|location", "pc0|T0|", "pc1||", "|T2|", "pc3||Attic", "x||")
	if b := w.Book(); b.ComponentOfDevice("d2").Get("tag") != "T2" || !b.ComponentOfDevice("d1").Automatic {
		t.Errorf("the devices have %v and %v", b.ComponentOfDevice("d1"), b.ComponentOfDevice("d2"))
	}
}
