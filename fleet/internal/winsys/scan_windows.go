package winsys

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"time"
)

// ScanFinding is malware that a job's scan has found. Defender keeps no record of a scan that
// removes nothing, so the job records its findings for the inventory.
type ScanFinding struct {
	Path   string    `json:"path"`
	Threat string    `json:"threat"`
	Time   time.Time `json:"time"`
}

// ScanLog returns the path of the file that holds the findings as a JSON array. The file is in the
// profile of SYSTEM, where no user can write.
func ScanLog() string {
	return SystemFile(`config\systemprofile\AppData\Local\warren-scan\findings.json`)
}

// ScanFindings reads the findings from a scan log. A missing file means that there are none.
func ScanFindings(logPath string) (all []ScanFinding, _ error) {
	data, err := os.ReadFile(logPath)
	if err == nil {
		err = json.Unmarshal(data, &all)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return all, err
}
