package feed

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"runtime"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/support"
	"warren/internal/fakefeed"
)

const (
	scores      = "#model_version:v4,score_date:2026-05-31T12:55:00Z\ncve,epss,percentile\nCVE-2024-0001,0.5,0.9\n"
	datesAsCSV  = "product,releaseCycle,releaseDate,eoas,eol,eoes,latest\ndebian,12,2023-06-10,,2026-07-11,2029-01-31,12.15\nmacos,26,2025-09-15,,false,,26.6\n"
	datesAsJSON = `{"generated_at": "2026-05-31T00:00:00+00:00", "result": [
		{"name": "nginx", "releases": [{"name": "1.28", "eolFrom": "2027-01-01", "latest": null}]},
		{"name": "windows", "releases": [{"name": "11-26h2-w", "eolFrom": "2028-10-10", "eoesFrom": null, "latest": {"name": "10.0.26300"}}]}]}`
)

func gzipped(text string) []byte {
	var content bytes.Buffer
	w := gzip.NewWriter(&content)
	_, _ = w.Write([]byte(text)) // a buffer takes everything
	_ = w.Close()
	return content.Bytes()
}

// zipped returns an archive whose one file claims to have a size.
func zipped(name, text string, size uint64) []byte {
	var content bytes.Buffer
	archive := zip.NewWriter(&content)
	file, _ := archive.CreateRaw(&zip.FileHeader{Name: name, UncompressedSize64: size, CompressedSize64: uint64(len(text))}) // a buffer takes everything
	_, _ = file.Write([]byte(text))
	_ = archive.Close()
	return content.Bytes()
}

func TestABadFileReplacesNothingAndSaysWhy(t *testing.T) {
	c := newController(t)
	good := fakefeed.Zip(c.now, fakefeed.Debian12("CVE-2024-0001", "curl", "2"), fakefeed.Debian12("CVE-2024-0002", "vim", "2"), fakefeed.Debian12("CVE-2024-0003", "vim", "2"))
	kev := fakefeed.KEV(c.now, "CVE-2024-0001")
	may := month(time.May, fix("CVE-2026-0005", windows25H2, "10.0.26200.8457"))
	c.imports(good, kev)
	fixed := fakefeed.Debian12("CVE-2024-0001", "curl", "1")

	for why, files := range map[string][][]byte{
		"it is empty":                    {nil, []byte("\ufeff \r\n")},
		"damaged or cut short":           {good[:len(good)-30], kev[:len(kev)-3], may[:len(may)-40], gzipped(scores)[:30]},
		"announces 9 vulnerabilities":    {bytes.Replace(kev, []byte(`"count": 1`), []byte(`"count": 9`), 1)},
		"lists no vulnerability":         {fakefeed.KEV(c.now)},
		"no advisories for Debian":       {fakefeed.Zip(c.now), fakefeed.Zip(c.now, fakefeed.Record{ID: "GO-1", Affected: []fakefeed.Affected{{Ecosystem: "Go"}}})},
		"no vulnerability of Windows":    {month(time.May, fix("CVE-2026-0005", "Microsoft Edge", "1.2.3.4"))},
		"none of these":                  {[]byte("<html>Sign in to the hotel's network</html>"), []byte("hello"), []byte(`{"result": 1}`), {0, 1, 2}},
		"single OSV record":              {[]byte(`{"id": "X", "affected": []}`)},
		"KEV as CSV":                     {[]byte("cveID,vendorProject\nCVE-2024-0001,x\n")},
		"its line 4 is not a CVE":        {[]byte(scores + "CVE-2024-0002,1.5,0.9\n")},
		"has over 64 MiB":                {zipped("x.json", "{}", MaxText+1)},
		`record "x.json" cannot be used`: {zipped("x.json", "{", 1)},
		"not in the future":              {fakefeed.Zip(c.now.Add(30*day), fixed)},
		"is of 2026-05-31 12:00:00":      {fakefeed.Zip(c.now.Add(-day), fixed, fakefeed.Debian12("CVE-2024-0002", "vim", "2"))},
		"too few records (1)":            {fakefeed.Zip(c.now.Add(time.Hour), fixed)},
	} {
		for _, content := range files {
			if err := c.tryImport(content, false); err == nil || !strings.Contains(err.Error(), why) {
				t.Errorf("%.60q gives the error %v, want %q", content, err, why)
			}
		}
	}

	machine := debian(installed("curl", "", "1"))
	if row := c.finds(machine, "CVE-2024-0001 curl fixable 2"); row.GetExploited() != 1 {
		t.Errorf("the machine is %v", row)
	}

	if err := c.tryImport(fakefeed.Zip(c.now.Add(-day), fixed), true); err != nil {
		t.Fatalf("an admin cannot force a replacement: %v", err)
	}
	c.findsNothing(machine)
}

func TestAFileOverTheLimitIsRefusedUnread(t *testing.T) {
	for magic, size := range map[string]int64{"PK": MaxArchive + 1, "{}": MaxText + 1} {
		_, err := Reduce(t.Context(), Source{ReaderAt: strings.NewReader(magic), Size: size})
		if err == nil || !strings.Contains(err.Error(), "it has over") {
			t.Errorf("%d bytes that begin with %q give the error %v", size, magic, err)
		}
	}
}

func TestTextFeedsWorkAsPeopleSaveThem(t *testing.T) {
	c := newController(t)
	asUTF16 := func(text string) []byte {
		content, _ := binary.Append([]byte{0xff, 0xfe}, binary.LittleEndian, utf16.Encode([]rune(text))) // a slice of numbers has a size
		return content
	}
	may := `<?xml version="1.0" encoding="utf-16"?>` + string(month(time.May, fix("CVE-2026-0005", windows25H2, "10.0.26200.8457")))

	for _, text := range []string{string(fakefeed.KEV(c.now, "CVE-2024-0001")), may, scores, datesAsCSV, datesAsJSON} {
		crlf := strings.ReplaceAll(text, "\n", "\r\n")
		var digests [][]byte
		for _, content := range [][]byte{[]byte(text), []byte("\ufeff" + crlf), asUTF16(crlf), gzipped(text), []byte("\n" + strings.TrimSpace(text))} {
			parts, err := Reduce(t.Context(), Source{ReaderAt: bytes.NewReader(content), Size: int64(len(content)), Now: c.now})
			if err != nil {
				t.Fatalf("%.60q: %v", content, err)
			}
			digests = append(digests, parts[0].GetHeader().GetDigest())
			equal(t, "the index of "+text[:20], digests[len(digests)-1], digests[0])
		}

		unmarked := asUTF16(text)[2:]
		_, err := Reduce(t.Context(), Source{ReaderAt: bytes.NewReader(unmarked), Size: int64(len(unmarked)), Now: c.now})
		if err == nil || !strings.Contains(err.Error(), "save it as UTF-8") {
			t.Errorf("%.20q in UTF-16 without a mark: %v", text, err)
		}
	}
}

func TestImportedEndsOfSupport(t *testing.T) {
	c := newController(t)
	endOf := func(system *fleetv1.OperatingSystem) string {
		return support.ReleaseOf(system, c.feeds.Load().SupportEnds().End(system)).End.Format(time.DateOnly)
	}

	c.imports([]byte(datesAsCSV))
	equal(t, "the end of Debian's LTS", endOf(debian().GetOs()), "2029-01-31")
	c.imports([]byte(datesAsJSON))
	equal(t, "the end of a new Windows", endOf(windows("Windows 11 Pro 26H2", "10.0.26300.1").GetOs()), "2028-10-10")
	equal(t, "the built-in end of Debian", endOf(debian().GetOs()), "2028-06-30")
}

// FuzzReduce wants every file to be refused, or to make parts that a store takes and machines can be compared with.
func FuzzReduce(f *testing.F) {
	now := time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)
	record := `{"id": "DSA-1-1", "modified": "2026-06-01", "affected": [{"package": {"ecosystem": "Debian:12", "name": "curl"},
		"ranges": [{"type": "ECOSYSTEM", "events": [{"fixed": "2"}, {"introduced": "3"}, {"last_affected": "4"}, {}]}]}]}`
	for _, seed := range []string{record, scores, datesAsCSV, datesAsJSON, string(fakefeed.KEV(now, "CVE-2024-0001")), string(month(time.May, fix("CVE-2026-0005", windows25H2, "10.0.26200.8457")))} {
		f.Add([]byte(seed))
	}

	f.Fuzz(func(t *testing.T, content []byte) {
		var archive bytes.Buffer
		w := zip.NewWriter(&archive)
		file, _ := w.CreateHeader(&zip.FileHeader{Name: "record.json"}) // a buffer takes everything
		_, _ = file.Write(content)
		_ = w.Close()

		for _, content := range [][]byte{content, archive.Bytes()} {
			parts, _ := Reduce(t.Context(), Source{ReaderAt: bytes.NewReader(content), Size: int64(len(content)), Now: now})
			if len(parts) == 0 {
				continue
			}
			c := newController(t)
			c.imports(content)
			c.report(debian(installed("curl", "", "1")), &fleetv1.VulnerabilityFilter{All: true})
			c.report(windows("Windows 11 Pro 25H2", "10.0.26200.1"), nil)
		}
	})
}

func TestAFileIsRefusedBeforeItsShapeTakesTheMemory(t *testing.T) {
	const count = 3_000_000
	record := func(text string) []byte {
		var content bytes.Buffer
		archive := zip.NewWriter(&content)
		file, _ := archive.Create("a.json") // a buffer takes everything
		_, _ = file.Write([]byte(text))
		_ = archive.Close()
		return content.Bytes()
	}

	for why, files := range map[string][][]byte{
		"nested deeper than 32 levels": {
			[]byte("<cvrfdoc>" + strings.Repeat("<a>", count)),
			gzipped("<cvrfdoc><Vulnerability>" + strings.Repeat(`<a b="/>">`, count/4)),
			[]byte(`{"vulnerabilities": ` + strings.Repeat("[", count)),
			record(strings.Repeat(`{"a":`, count/2)),
		},
		"too many parts": {
			[]byte("<cvrfdoc" + strings.Repeat(` a=""`, count/2) + "/>"),
			[]byte(`{"vulnerabilities": [` + strings.Repeat("{},", count) + "{}]}"),
			record(`{"affected": [` + strings.Repeat("0,", count) + "0]}"),
			[]byte("cve,epss" + strings.Repeat(",", 2*count)),
		},
		"the file ends early": {[]byte("<cvrfdoc><a>"), []byte(`{"count": 1`), gzipped(scores)[:30], gzipped(scores)[:5], record("{")},
	} {
		for i, file := range files {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err := Reduce(t.Context(), Source{ReaderAt: bytes.NewReader(file), Size: int64(len(file))})
			runtime.ReadMemStats(&after)
			if err == nil || !strings.Contains(err.Error(), why) {
				t.Errorf("file %d of %q gives %v", i, why, err)
			}
			if taken := (after.TotalAlloc - before.TotalAlloc) >> 20; taken > 80 {
				t.Errorf("file %d of %q took %d MiB", i, why, taken)
			}
		}
	}
}
