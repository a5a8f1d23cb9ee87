//go:build linux

package system

import (
	"strings"
	"testing"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/internal/testing/waittest"
	"warren/node/client"
	"warren/node/fault"
	"warren/node/platform"
)

const (
	profileFile = "description: Kühler\nwhen: 1.3.6.1.2.1.105.1\nreader: poe\n"
	rulesFile   = "groups:\n  - name: Kühler\n    rules:\n      - alert: Down\n        expr: warren_up == 0\n"
)

func TestFilesAreReadByTheirMarkOrRefused(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	marked := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder()
	unmarked := unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM).NewEncoder()
	policyFile := "// Kühler\n" + hq.must("policy", "show")

	for _, c := range []struct {
		command, file, text string
		// show is a command that has to print the file's word.
		show string
		// takesCodePage says that the command takes a file in Windows-1252.
		takesCodePage bool
	}{
		{"policy apply --yes", "policy.hujson", policyFile, "policy show", false},
		{"alerts rules apply --yes", "rules.yaml", rulesFile, "alerts rules show", false},
		{"sources profiles add", "cooler.yaml", profileFile, "sources profiles show cooler", false},
		{"script add", "greet.sh", "#!/bin/sh\necho Kühler\n", "script show greet", false},
		{"secrets add wifi --no-recovery --secret-file", "secret.txt", "Kühler\r\n", "secrets open wifi", false},
		{"register import components", "list.csv", "Name,Serial number\r\nKühler,SX4410A\r\n", "register list components", true},
		{"run hq --script", "run.sh", "echo Kühler\r\n", "", true},
	} {
		command := func(encode func(string) (string, error)) []string {
			content, err := encode(c.text)
			m.check(err)
			return append(strings.Fields(c.command), m.file(c.file, content))
		}
		refused := []func(string) (string, error){unmarked.String}
		if !c.takesCodePage {
			refused = append(refused, charmap.Windows1252.NewEncoder().String)
		}
		for _, encode := range refused {
			if r := hq.run(command(encode)...); r.Code != 2 || !strings.Contains(r.Stderr, "save") || !strings.Contains(r.Stderr, "UTF-8") {
				t.Errorf("%s: %s", c.command, r)
			}
		}

		shown := hq.must(command(marked.String)...)
		if c.show != "" {
			shown = hq.must(strings.Fields(c.show)...)
		}
		if !strings.Contains(shown, "Kühler") {
			t.Errorf("%s has read: %s", c.command, shown)
		}
	}

	// The node checks for itself what other programs hand in.
	local := client.NewLocal(platform.Dir(hq.dir))
	defer local.Close()
	inLatin1 := func(text string) []byte { return []byte(strings.ReplaceAll(text, "ü", "\xfc")) }
	_, profileErr := local.Sources.SaveProfile(t.Context(), &agentlessv1.Profile{Name: "other", Text: inLatin1(profileFile)})
	_, rulesErr := local.Documents.Put(t.Context(), &fleetv1.PutDocumentRequest{Kind: client.Rules, Body: inLatin1(rulesFile)})
	_, policyErr := local.Policy.Apply(t.Context(), &warrenv1.ApplyPolicyRequest{Policy: inLatin1(policyFile)})
	for _, err := range []error{profileErr, rulesErr, policyErr} {
		if fault.KindOf(err) != fault.Invalid || !strings.Contains(err.Error(), "save the file as UTF-8") {
			t.Errorf("a file in Latin-1 gives %v", err)
		}
	}
}
