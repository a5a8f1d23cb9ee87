package importer

import (
	"archive/zip"
	"bytes"
	"encoding/csv"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"warren/feature/register/book"
	"warren/feature/register/due"
	"warren/feature/register/value"
	"warren/internal/testing/waittest"
)

// hard is one of the files that are easy to misread, by the beginning of its name.
func hard(t *testing.T, name string) string {
	t.Helper()
	paths, _ := filepath.Glob("testdata/hard/" + name + "*")
	if len(paths) != 1 {
		t.Fatalf("%s names the files %v", name, paths)
	}
	data, err := os.ReadFile(paths[0])
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// workbook has the cells of a CSV text, and some ranges merged.
func workbook(t *testing.T, text string, merged ...string) string {
	t.Helper()
	var rows strings.Builder
	for line := range strings.Lines(text) {
		rows.WriteString("<row>")
		for cell := range strings.SplitSeq(strings.TrimSpace(line), ",") {
			fmt.Fprintf(&rows, `<c t="inlineStr"><is><t>%s</t></is></c>`, cell)
		}
		rows.WriteString("</row>")
	}
	for _, ref := range merged {
		fmt.Fprintf(&rows, `<mergeCell ref="%s"/>`, ref)
	}
	var b bytes.Buffer
	archive := zip.NewWriter(&b)
	for name, content := range map[string]string{
		"_rels/.rels":      `<R><Relationship Id="a" Type="officeDocument" Target="w.xml"/></R>`,
		"_rels/w.xml.rels": `<R><Relationship Id="s" Type="worksheet" Target="s.xml"/></R>`,
		"w.xml":            `<workbook><sheet name="List" id="s"/></workbook>`,
		"s.xml":            "<worksheet>" + rows.String() + "</worksheet>",
	} {
		w, err := archive.Create(name)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprint(w, content)
	}
	if err := archive.Close(); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// reading is an import and its result. Files before "+++" are imported first, and rows has a line for each.
type reading struct{ name, file, summary, keys, rows string }

func checkReadings(t *testing.T, table string, all []reading, options ...func(*request)) {
	for _, c := range all {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			if strings.Contains(c.file, "Anna") || strings.Contains(c.file, "anna@") {
				w.load("people", hard(t, "people"), "3 new")
			}
			files := strings.Split(c.file, "+++")
			for _, file := range files[:len(files)-1] {
				if _, err := w.try(table, file, options...); err != nil {
					t.Fatal(err)
				}
			}
			w.load(table, files[len(files)-1], c.summary, options...)
			w.has(table, c.keys, strings.Split(c.rows, "\n")...)
		})
	}
}

func TestTheCostOfAContractIsThatOfOneBill(t *testing.T) {
	const keys = "cost|billed"
	checkReadings(t, "contracts", []reading{
		{"annual, billed monthly", hard(t, "02a"), "1 new; notes per-bill", keys, "EUR 500.00|monthly"},
		{"monthly, billed yearly", hard(t, "02b"), "1 new; notes per-bill", keys, "EUR 6000.00|yearly"},
		{"per user and month", hard(t, "02c"), "1 new; notes per-seat", keys, "EUR 480.00|monthly"},
		{"German", "Vertrag;Jahreskosten;Zahlweise\na;1.200,00 €;vierteljährlich\n", "1 new; notes per-bill", keys, "EUR 300.00|quarterly"},
		{"German, per user", "Lizenz;Anzahl;Preis je Benutzer mtl. (netto)\na;3;9,90 €\n", "1 new; notes per-seat", keys, "EUR 29.70|monthly"},
		{"p.a.", "Name,Fee p.a. (GBP)\na,90\n", "1 new", keys, "GBP 90.00|yearly"},
		{"three years", "Name,Cost per 3 years\na,€900\n", "1 new; notes per-bill", keys, "EUR 300.00|yearly"},
		{"uneven", "Name,Annual cost,Billing\na,€1000,monthly\n", "1 new; 2 Billing=monthly", keys, "EUR 1000.00|yearly"},
		{"an empty billing", "Name,Monthly cost,Billing\na,€5,\n", "1 new", keys, "EUR 5.00|monthly"},
		{"another period later", "Name,Monthly cost\na,€5\n+++Name,Annual cost\na,€72\n", "1 changed", keys, "EUR 72.00|yearly"},
		{"recurring and once", "Name,Monthly cost,Billing\na,€5,once\n", "1 new; 2 Monthly cost=€5", keys, "|once"},
		{"no seats", "Name,Unit price\na,€5\n", "1 new; 2 Unit price=€5", keys, "|"},
		{
			"in the cells", "Name;Seats;Cost\na;;100,50 € / month\nb;2;EUR 12 per user/year\nc;;5 €/day\nd;;7 € einmalig\ne;;5k EUR\n",
			"5 new; 4 Cost=5 €/day; 6 Cost=5k EUR; notes per-seat", keys, "EUR 100.50|monthly\nEUR 24.00|yearly\n|\nEUR 7.00|once\n|",
		},
		{"a currency after the period", "Name,Cost (EUR)\na,5 per month USD\n", "1 new", keys, "USD 5.00|monthly"},
		{"a cell against its heading", "Name,Annual cost\na,€5/month\n", "1 new; 2 Annual cost=€5/month", keys, "|"},
		{"one of two columns", "Name,Monthly cost,Annual cost\na,€5,\nb,,€70\n", "2 new; notes other-cost", keys, "EUR 5.00|monthly\nEUR 70.00|yearly"},
		{"a price and its total", "Name,Qty,Price,Total price\na,4,€5,€20\n", "1 new; notes other-cost", keys, "EUR 20.00|"},
		{"a price beside seats", "Name,Seats,Price\na,4,€5\n", "1 new; notes all-seats", keys, "EUR 5.00|"},
		{"a total of what", "Name,Total cost,Billing\na,€3600,monthly\n", "1 new; 2 Total cost=€3600", keys, "|monthly"},
		{"other units", "Name,Cost per day,Kosten (T€),Price (per core),Total contract value\na,€5,5,€5,€5\n", "1 new" + strings.Repeat("; notes unread", 4), keys, "|"},
		{"a sign as the currency", "Name,Cost,Currency\na,1,EUR\nb,2,$\n", "2 new; 3 Cost=2", keys, "EUR 1.00|\n|"},
		{"merged seats", workbook(t, "Name,Seats\na,5\nb,\n", "B2:B3"), "2 new; 2 Seats=5; 3 Seats=5", "seats", "\n"},
	})
	checkReadings(t, "contracts", []reading{
		{"units in formats", hard(t, "10"), "1 new", "notice|term_months|cost|billed", "30 days|36|EUR 100.00|monthly"},
	}, currency("USD"))
}

func TestTermsHaveUnits(t *testing.T) {
	const keys = "term_months|renews_months"
	checkReadings(t, "contracts", []reading{
		{"abbreviated", "Name,Term (yrs),Verlängerung (J)\na,3,1\n", "1 new", keys, "36|12"},
		{"months or years", "Name,Term\na,3\n", "1 new; 2 Term=3", keys, "|"},
		{"months", "Name,Laufzeit\na,24\nb,1\n", "2 new; notes months", keys, "24|\n1|"},
		{"words", "Name,Renewal\na,yearly\nb,never\nc,2 years\n", "3 new", keys, "|12\n|0\n|24"},
		{"one is yes", "Name,Auto renewal\na,1\nb,0\n", "2 new; notes renewal-flag", keys, "|\n|"},
		{"words below the header", "Name,Term,Renewal\na,Annual,Annual\n", "1 new; 2 Term=Annual", keys, "|12"},
		{"a line of units", "Name,Term,Notice,Cost\n,years,-,€\na,3,,5\n", "1 new", "term_months|cost", "36|EUR 5.00"},
		{"a remark", "Name,Notice (working days)\na,10\n", "1 new; notes remark", "notice", "10 days"},
	})
}

func TestRenewalsReachTheDueDates(t *testing.T) {
	today, _ := value.ParseDate("2026-12-29")
	for _, c := range [][3]string{
		{hard(t, "03"), "1 new; 1 vendors; notes renewal-date", "2027-01-10 true"},
		{"Vertrag;Nächste Verlängerung\na;10.1.27\n", "1 new; notes renewal-date", "2027-01-10 true"},
		{"Name,Renewal\na,1/23/27\n", "1 new; notes renewal-date; notes mdy", "2027-01-23 true"},
		{"Name,Seats,Renews on\na,1,spring\n", "1 new; 2 Renews on=spring; notes renewal-date", " true"},
		{hard(t, "05a"), "1 new; notes renewal-flag", "2024-01-14 false"},
		{hard(t, "05b"), "1 new; notes renewal-flag", "2026-03-31 false"},
		{"Name,Expires,Auto renew\na,2026-03-31,ask Bo\n", "1 new; notes renewal-unclear", " true"},
	} {
		w := newWorld(t)
		w.load("contracts", c[0], c[1])
		for r := range w.Book().Rows("contracts") {
			if term := due.ContractOf(r.Fields, today); fmt.Sprint(term.Ends, term.Renews) != c[2] {
				t.Errorf("%q gives %+v, want %s", c[0], term, c[2])
			}
		}
	}
}

func TestContractsOfOneName(t *testing.T) {
	const keyed, bought = "Name,Product key,Seats\n", "Lizenz,Anzahl,Kaufdatum,Kosten\n"
	checkReadings(t, "contracts", []reading{
		{"keys", hard(t, "04a"), "3 new; notes secret; notes namesakes", "seats|cost", "1|EUR 300.00\n1|EUR 300.00\n1|EUR 300.00"},
		{"a key in a later file", keyed + "a,K-1,1\n+++" + keyed + "a,K-2,1\n", "1 new; notes secret; notes beside", "seats", "1\n1"},
		{"keys find their rows", keyed + "a,K-1,1\na,K-2,2\n+++" + keyed + "a,k2,4\n", "1 changed; notes secret", "seats", "1\n4"},
		{"a row from before its key", "Name,Seats\na,1\n+++" + keyed + "a,K-1,1\na,K-2,1\n", "1 new; 1 changed; notes secret; notes namesakes", "seats", "1\n1"},
		{"a second purchase", hard(t, "04b"), "2 new; notes namesakes", "seats", "5\n3"},
		{"a purchase in a later file", bought + "a,5,10.1.24,€5\n+++" + bought + "a,5,10.6.25,€5\n", "1 new; notes beside", "start", "2024-01-10\n2025-06-10"},
		{
			"both prices change", bought + "a,5,10.1.24,€5\na,5,10.6.25,€6\n+++" + bought + "a,5,10.6.25,€8\na,5,10.1.24,€7\n",
			"2 changed; notes namesakes", "start|cost", "2024-01-10|EUR 7.00\n2025-06-10|EUR 8.00",
		},
		{"a date in the other order", bought + "a,5,3.4.24,€5\n+++" + bought + "a,5,4.3.24,€5\n", "1 changed", "start", "2024-03-04"},
		{
			"another vendor and number", hard(t, "04c-first") + "+++" + hard(t, "04c-second"), "1 new; 1 vendors; notes beside",
			"vendor|reference|notice", "Alpha Ltd|C-1|30 days\nBeta Ltd|C-2|",
		},
		{"another site", "Name,Standort\nDSL,Köln\n+++Name,Standort\nDSL,Bonn\n", "1 new; notes beside", "Standort", "Köln\nBonn"},
		{"a new term", "Name,Vendor,Start,Cost\na,V,2024-01-01,€5\n+++Name,Vendor,Start,Cost\na,V,2027-01-01,€6\n", "1 changed", "cost", "EUR 6.00"},
		{"one number at two vendors", "Name,Vendor,Ref\na,V,1\n+++Name,Vendor,Ref\na,W,1\n", "2 held other-contract; notes all-held", "vendor", "V"},
		{"which of two", "Name,Vendor\na,V\na,W\n+++Name,Cost\na,€5\n", "2 held several-names; notes all-held", "cost", "\n"},
		{"nothing tells them apart", "Name,Start,Seats\na,2024-01-10,\nA,10.1.2024,5\n", "1 new; 1 merged", "seats", "5"},
		{"a line for each seat", hard(t, "11"), "1 new; 1 merged; notes seat-holder; notes seat-holder; notes seats", "name|seats|Name", "Office X|85|"},
		{
			"seats in German", "Name;Software;Lizenzen;E-Mail;Abteilung\nUte Li;a;9;u@x.example;IT\nBo Wu;a;9;b@x.example;HR\n",
			"1 new; 1 merged; notes seat-holder; notes seat-holder; notes seats", "name|seats|department", "a|9|",
		},
		{"a licence for each person", "Name,Seats,User\na,1,Ute\na,1,Bo\n", "2 new; notes seat-holder; notes namesakes", "seats|User", "1|Ute\n1|Bo"},
		{
			"seats beside merged cells", workbook(t, "Name,Seats,Cost,User\na,9,€90,Ute\n,,,Bo\n", "A2:A3", "B2:B3", "C2:C3"),
			"1 new; 1 merged; notes seat-holder; notes seats", "seats|cost", "9|EUR 90.00",
		},
	})
}

func TestRepeatsAndExportsOfContractsChangeNothing(t *testing.T) {
	columns := [][]string{
		{"Item name", "a", "a", "b"},
		{"Key", "K1", "K2"},
		{"Vendor", "V", "W"},
		{"Contract number", "1", "2"},
		{"Purchase date", "2026-01-02", "2026-02-01", "2025-05-05", "?"},
		{"Seats", "1", "5"},
		{"Cost", "€1", "€12 per user", "€7/year"},
		{"Monthly fee", "€2"},
		{"Billing", "monthly", "once"},
		{"User", "Ute", "Bo"},
		{"Renewal", "no", "2027-01-01", "yearly"},
	}
	for seed := range waittest.Rounds[uint64](2, 200) {
		w, r := newWorld(t), rand.New(rand.NewPCG(seed, 0))
		for range 5 {
			chosen := slices.DeleteFunc(slices.Clone(columns), func(c []string) bool { return c[0] != "Item name" && r.IntN(2) == 0 })
			records := make([][]string, 2+r.IntN(5))
			for _, c := range chosen {
				records[0] = append(records[0], c[0])
				for i := range records[1:] {
					values := append([]string{""}, c[1:]...)
					records[i+1] = append(records[i+1], values[r.IntN(len(values))])
				}
			}
			var file strings.Builder
			_ = csv.NewWriter(&file).WriteAll(records) // a Builder does not fail
			if _, err := w.try("contracts", file.String()); err != nil {
				t.Fatal(err)
			}
			if v, err := w.try("contracts", file.String()); err != nil || w.change != "" {
				t.Fatalf("seed %d, the same file again: %s, %v, %v\n%s\n%s", seed, summary(v), v.GetRows(), err, &file, w.export("contracts", "csv"))
			}
		}
		w.exportsChangeNothing("contracts")
	}
}

func TestComponentsThatAreEasyToMisread(t *testing.T) {
	const holding, dated = "state|holder", "name|bought|cost|warranty_ends"
	const twoRows = "lt-1|2024-01-15|EUR 900.00|2027-01-14\nlt-2|2024-02-15|EUR 950.00|2027-02-14"
	checkReadings(t, "components", []reading{
		{"a holder", hard(t, "01"), "2 new; notes held-stock", holding, "in use|Anna Example\nin use|Ben Example"},
		{"an unknown holder", "Name;Status;Benutzer\na;Lager;Ute Li\nb;Lager;IT-Lager\n", "2 new; 2 Benutzer=Ute Li; 3 Benutzer=IT-Lager; notes held-stock", holding, "in use|\nin stock|"},
		{"the firm as owner", "Name,Status,Owner\na,Spare,Example Ltd\n", "1 new; 2 Owner=Example Ltd", holding, "in stock|"},
		{"a holder for stock", "Tag,Status\n1,Spare\n+++Tag,Issued to\n1,Anna Example\n", "1 changed; notes held-stock", holding, "in use|Anna Example"},
		{"stock with a holder", "Tag,Status,User\n1,Deployed,Anna Example\n+++Tag,Status\n1,Spare\n", "1 unchanged; 2 Status=Spare", holding, "in use|Anna Example"},
		{"the holder's name", "Name,Item Name,Status\nAnna Example,a,Spare (deployed)\n", "1 new", "name|" + holding, "a|in use|Anna Example"},
		{"a custom report", hard(t, "06"), "2 new; notes unread", "name|address|state", "||in use\n||retired"},
		{"a title beside a holder", "Title,Assigned to\nBuyer,Anna Example\n", "1 new; notes title-name", "name", "Buyer"},
		{"a host", "Title,Address\nwiki,wiki.example:443\n", "1 new", "name|address", "wiki|wiki.example:443"},
		{"a book value", "Name,Purchase cost,Value\na,,€5\n", "1 new; notes unread", "cost", ""},
		{"a rent", "Name,Monthly cost,Cost\na,€5,€5 per month\n", "1 new; 2 Cost=€5 per month; notes unread", "cost", ""},
		{"two purchases", "Name,Bought\ndock,2024-01-10\ndock,2025-06-10\n", "2 new; notes namesakes", "bought", "2024-01-10\n2025-06-10"},

		{"a header of two lines", hard(t, "08"), "2 new; notes unread", dated, twoRows},
		{
			"two lines in CSV", "Name;Anschaffung;;Garantie;\n;Datum;Preis;von;bis\nlt-1;15.1.24;900 €;15.1.24;14.1.27\nlt-2;15.2.24;950 €;15.2.24;14.2.27\n",
			"2 new; notes unread", dated, twoRows,
		},
		{
			"groups above the header", "Hardware,,Purchase,,Warranty,\nName,Serial,Date,Cost,Cost,End\nlt-1,S1,2024-01-15,€900,€9,2027-01-14\n",
			"1 new; notes unread", dated, "lt-1|2024-01-15|EUR 900.00|2027-01-14",
		},
		{"a customer above the header", "Customer,Firm A\nName,Serial,Model\na,S,M\n", "1 new; 1 title", "name", "a"},
		{"dashes below the header", "Name,Serial,Model\nfax,-,-\n", "1 new", "name", "fax"},
		{"sections", hard(t, "09a"), "2 new; 2 section; 4 section", "name", "lt-1\nsrv-1"},
		{"sections in CSV", "Name,Serial\nLeeds,\na,S1\nYork,\nb,S2\n", "2 new; 2 section; 4 section", "name", "a\nb"},
		{"a kind as a section", "Name,Model\na,M\nDrucker,\nb,N\n", "2 new; 3 section", "name", "a\nb"},
		{"perhaps a section", "Name,Model,Site\nLeeds,,\na,M,X\n", "2 new; notes name-only", "name", "Leeds\na"},
		{"a merged cost", hard(t, "09b"), "3 new; 1 vendors; 2 Cost=EUR 3000; 3 Cost=EUR 3000; 4 Cost=EUR 3000", "cost|vendor", "|Alpha\n|Alpha\n|Alpha"},

		{"months of warranty", hard(t, "12"), "1 new; notes warranty", "warranty_ends", "2027-01-14"},
		{"years of warranty", "Name;Kaufdatum;Garantiebeginn;Garantie (Jahre)\na;1.1.24;1.3.24;2\n", "1 new; notes warranty; notes warranty", "warranty_ends", "2026-02-28"},
		{"a warranty in a later file", "Tag,Bought\n1,2024-01-15\n+++Tag,Warranty\n1,3 years\n", "1 changed; notes warranty", "warranty_ends", "2027-01-14"},
		{"a warranty with a point", "Name,Bought,Warranty months\na,2024-01-15,36.0\n", "1 new; notes warranty", "warranty_ends", "2027-01-14"},
		{"a warranty without a unit", "Name,Bought,Garantie\na,2024-01-15,2\n", "1 new; 2 Garantie=2; notes warranty", "warranty_ends", ""},
	})
	w := newWorld(t)
	w.load("components", hard(t, "13"), "1 new")
	w.has("components", "note", "one\ntwo")
}

func TestColumnsThatMayMatterAreReported(t *testing.T) {
	for table, headings := range map[string]string{
		"contracts":  "Setup fee,Status,Break notice,Renewal cost,Rabatt,Sonderkündigungsrecht,Payment terms,Mindestbindung",
		"components": "Lease end,Condition,Previous user,Restwert,Quantity,Disposal date,Hauptnutzer,Warranty provider",
		"people":     "Active,End date",
	} {
		for heading := range strings.SplitSeq(headings, ",") {
			p, err := planAs([]byte("Name,Colour,Cost centre,"+heading+"\na,b,c,d\n"), table, allRights())
			if notes := p.Preview.GetNotes(); err != nil || len(notes) != 1 || notes[0].GetCode() != "unread" || !strings.Contains(notes[0].GetReason(), heading) {
				t.Errorf("%s of %s: %v, %v", heading, table, notes, err)
			}
		}
	}
	w := newWorld(t)
	const file = "Name,Plan,Extra,Binding,Size\na,per user,€5,24 months,16 GB\n"
	w.load("contracts", file, "1 new; notes unread; notes unread; notes unread")
	w.load("contracts", file, "1 unchanged; notes unread", mapping("Plan", "extra", "Extra", "-"))
}

func TestAFileThatIsHeldBackWholeSaysWhatToDo(t *testing.T) {
	w := newWorld(t)
	v := w.load("components", hard(t, "07"), "2 held customer; notes all-held")
	if text := fmt.Sprint(v.GetHeld(), v.GetNotes()); strings.Count(text, "--map Company=-") != 2 {
		t.Error(text)
	}
	w.load("components", hard(t, "07"), "1 new", mapping("Company", "-"))
}

func TestAnOldSheetDoesNotUndoALoan(t *testing.T) {
	w := newWorld(t)
	w.load("people", hard(t, "people"), "3 new")
	w.load("components", hard(t, "14"), "1 new")
	anna, _ := w.Book().Find(book.Scope{}, "people", "anna@example.com")
	laptop, _ := w.Book().Find(book.Scope{}, "components", "A05")
	loan := w.AddRow("loans", "firm-a", "name", "Loan", "person", anna.ID.String(), "component", laptop.ID.String(), "state", "shipped", "shipped", "2026-12-01")
	w.Write(laptop.Set(map[string]string{"state": "in use", "holder": anna.ID.String(), "loan": loan.ID.String()}))

	w.load("components", hard(t, "14"), "1 unchanged; 2 Status=Spare")
	w.load("components", "Tag,Status,User,Model\nA05,Retired,Ben Example,M\n", "1 changed; 2 Status=Retired; 2 User=Ben Example")
	w.load("components", "Tag,Status,User\nA05,Deployed,Anna Example\n", "1 unchanged")
	w.has("components", "state|holder|model", "in use|Anna Example|M")
	w.load("loans", "Name,Status\nLoan,requested\n", "1 unchanged; 2 Status=requested")
	w.exportsChangeNothing("components", "loans")
}

func TestAColumnThatMayNameTheHolderIsReported(t *testing.T) {
	all := []reading{
		{"one person among others", "Name,Desk\na,-\nb,Hall\nc,Anna Example\n", "3 new; notes unread", "holder", "\n\n"},
		{"an address", "Name,Xyz\na,Anna <anna@example.com>\n", "1 new; notes unread", "holder", ""},
		{"the last name first", "Name;Xyz\na;Example, Anna\n", "1 new; notes unread", "holder", ""},
		{"nobody", "Name,Works with\nAnna,USB\nb,\n", "2 new", "holder", "\n"},
	}
	for _, heading := range []string{"With", "Recipient", "Responsible", "Bei", "Kollege"} {
		all = append(all, reading{heading, "Name," + heading + "\na,Ute Li\n", "1 new; notes unread", "holder", ""})
	}
	checkReadings(t, "components", all)
}

func TestANoteOffersAFieldOnlyIfTheTableHasOne(t *testing.T) {
	for _, c := range [][3]string{
		{"people", "Status", "warren register remove people"},
		{"contracts", "Status", "expires or cancelled"},
		{"vendors", "Rabatt", "--map Rabatt=extra"},
		{"components", "Condition", "--map Condition=FIELD"},
	} {
		v := newWorld(t).load(c[0], "Name,"+c[1]+"\na,Left\n", "1 new; notes unread")
		if text := fmt.Sprint(v.GetNotes()); !strings.Contains(text, c[2]) {
			t.Errorf("%s: no %q in %s", c[0], c[2], text)
		}
	}
}

func TestOnlyAnAmountThatIsTakenIsSaidToHaveAnotherSign(t *testing.T) {
	checkReadings(t, "components", []reading{
		{"no sign", "Name;Cost\na;151.97\nb;1234,56\nc;1.200\n", "3 new; 4 Cost=1.200", "cost", "EUR 151.97\nEUR 1234.56\n"},
		{"a refused sign", "Name;Cost\na;5 kr\n", "1 new; 2 Cost=5 kr", "cost", ""},
		{"a dollar", "Name;Cost\na;5 kr\nb;$5\n", "2 new; 2 Cost=5 kr; notes other-sign", "cost", "\nEUR 5.00"},
	}, currency("EUR"))
}

func TestANoticePeriodMayNameTheEndOfTheTerm(t *testing.T) {
	var all []reading
	for _, text := range []string{
		"3 Monate zum Laufzeitende", "3 Monate vor Ablauf", "drei Monate zum Ende der Vertragslaufzeit",
		"3 months before end of term", "3 months' notice prior to the renewal date", "3 months to the end of the contract",
	} {
		all = append(all, reading{text, "Name,Notice\na," + text + "\n", "1 new", "notice", "3 months"})
	}
	for _, text := range []string{"3 Monate zum Quartalsende", "3 Monate zum Monatsende", "1 month to the end of the contract year", "3 months before the"} {
		all = append(all, reading{text, "Name,Notice\na," + text + "\n", "1 new; 2 Notice=" + text, "notice", ""})
	}
	checkReadings(t, "contracts", all)
}
