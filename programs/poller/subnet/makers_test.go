package subnet

import (
	"bytes"
	"compress/gzip"
	"encoding/csv"
	"flag"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/programs/poller/kind"
)

var update = flag.Bool("update", false, "make makers.gz of Debian's ieee-data")

func TestMakers(t *testing.T) {
	if *update {
		writeMakers(t)
		return
	}
	for mac, want := range map[string]string{
		"00:00:0c:12:34:56": "Cisco Systems",
		"00:80:77:00:00:01": "Brother industries",
		"20:85:93:b0:00:01": "IOG Products",  // a medium block
		"70:b3:d5:71:90:01": "2M Technology", // a small block
		"02:00:0c:12:34:56": "",              // assigned locally
		"":                  "",
	} {
		h := &agentlessv1.Host{Mac: mac}
		addMakers([]*agentlessv1.Host{h})
		if h.GetMaker() != want {
			t.Errorf("%s is made by %q, want %q", mac, h.GetMaker(), want)
		}
	}
}

func writeMakers(t *testing.T) {
	legalForm := regexp.MustCompile(`(?i)([ ,.]+(inc|incorporated|corp|corporation|co|company|ltd|limited|llc|gmbh|kg|ag|bv|b\.v|s\.a|&))+[ ,.]*$`)
	var lines []string
	for _, list := range []string{"oui", "mam", "oui36", "iab"} {
		text, err := os.ReadFile("/usr/share/ieee-data/" + list + ".csv")
		if err != nil {
			t.Fatal(err)
		}
		rows, err := csv.NewReader(bytes.NewReader(text)).ReadAll()
		if err != nil {
			t.Fatal(err)
		}
		for _, row := range rows[1:] {
			if maker := legalForm.ReplaceAllString(kind.Text(row[2]), ""); maker != "Private" && maker != "IEEE Registration Authority" {
				lines = append(lines, strings.ToLower(row[1])+"\t"+maker+"\n")
			}
		}
	}
	slices.Sort(lines)
	var packed bytes.Buffer
	w, _ := gzip.NewWriterLevel(&packed, gzip.BestCompression)
	if _, err := w.Write([]byte(strings.Join(lines, ""))); err != nil || w.Close() != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile("makers.gz", packed.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
}
