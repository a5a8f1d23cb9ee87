package inventory

import (
	"encoding/json"
	"os"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/internal/winsys"
)

func TestAScansFindingsCountWhileTheirFilesExist(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	log, old := dir+`\log`, now.Add(-2*recentPeriod)
	data, _ := json.Marshal([]winsys.ScanFinding{
		{Path: log, Threat: "there", Time: old},
		{Path: dir + `\a`, Threat: "gone", Time: old},
		{Path: dir + `\b`, Threat: "just gone", Time: now},
		{Path: dir + `\C`, Threat: "twice", Time: now},
	})
	if err := os.WriteFile(log, data, 0o600); err != nil {
		t.Fatal(err)
	}
	findings, err := addScanFindings([]*fleetv1.VirusFinding{{Path: dir + `\c`, Signature: "Defender's"}}, log, now)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range findings {
		got = append(got, f.GetSignature())
	}
	equal(t, got, []string{"just gone", "Defender's", "there"})
}
