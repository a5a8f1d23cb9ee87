package inventory

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet/series"
)

// smartReport is the part of smartctl's JSON output that describes a disk's identity and health.
type smartReport struct {
	Smartctl  struct{ Messages []struct{ String string } }
	Model     string                 `json:"model_name"`
	SCSIModel string                 `json:"scsi_model_name"`
	Serial    string                 `json:"serial_number"`
	Capacity  struct{ Bytes uint64 } `json:"user_capacity"`
	Status    *struct{ Passed bool } `json:"smart_status"`
	ATA       struct {
		Table []struct {
			ID         int
			Name       string
			WhenFailed string `json:"when_failed"`
			Raw        struct{ Value uint64 }
		}
	} `json:"ata_smart_attributes"`
	NVMe struct {
		Warning     uint8   `json:"critical_warning"`
		Celsius     int     `json:"temperature"`
		Used        int     `json:"percentage_used"`
		MediaErrors float64 `json:"media_errors"`
	} `json:"nvme_smart_health_information_log"`
}

// assessHealth returns the disk's own verdict: "ok", "failing", or "" if it gives none. Signs of
// wear appear in detail, but do not change the verdict.
func (s smartReport) assessHealth() (health, detail string) {
	var notes []string
	if s.Status == nil {
		for _, m := range s.Smartctl.Messages {
			notes = append(notes, m.String)
		}
		return "", cmp.Or(strings.Join(notes, "; "), "the disk does not report its health")
	}

	notes = s.nvmeWarnings()
	for _, a := range s.ATA.Table {
		if a.WhenFailed == "now" {
			notes = append(notes, a.Name+" is past its threshold")
		}
		sectorKind := map[int]string{5: "reallocated", 197: "pending", 198: "uncorrectable"}[a.ID]
		// Some manufacturers use the upper bytes for other things.
		if n := a.Raw.Value & 0xffff; sectorKind != "" && n > 0 {
			notes = append(notes, fmt.Sprintf("%s sectors: %d", sectorKind, n))
		}
	}

	if s.NVMe.MediaErrors > 0 {
		notes = append(notes, fmt.Sprintf("media errors: %.0f", s.NVMe.MediaErrors))
	}
	if s.NVMe.Used >= 80 {
		notes = append(notes, fmt.Sprintf("%d%% of its rated life is used", s.NVMe.Used))
	}
	return ifElse(s.Status.Passed, "ok", "failing"), strings.Join(notes, "; ")
}

// detailTooHot is the start of the health detail of a disk that is failing only because of its
// temperature.
const detailTooHot = "its temperature is out of range"

// nvmeWarnings describes the bits that are set in the health log's field Critical Warning (NVM
// Express Base Specification). The temperature comes last, so that a detail starts with
// detailTooHot only if there is no other warning.
func (s smartReport) nvmeWarnings() (notes []string) {
	const temperatureBit = 1
	for bit, meaning := range [8]string{
		0: "its spare capacity is used up", 2: "its reliability is degraded", 3: "it has turned read-only",
		4: "the backup of its volatile memory has failed", 5: "its persistent memory has turned read-only",
	} {
		if s.NVMe.Warning&(1<<bit) != 0 && bit != temperatureBit {
			notes = append(notes, cmp.Or(meaning, fmt.Sprintf("critical warning %#02x", 1<<bit)))
		}
	}

	if s.NVMe.Warning&(1<<temperatureBit) != 0 {
		notes = append(notes, detailTooHot+ifElse(s.NVMe.Celsius != 0, fmt.Sprintf(" (%d °C)", s.NVMe.Celsius), ""))
	}
	return notes
}

// smartResult is the result of asking smartctl about one disk.
type smartResult struct {
	health, detail, model, serial string
	size                          uint64
	err                           error
}

// readDiskHealth asks smartctl about each disk, including the disks behind RAID controllers.
func (m machine) readDiskHealth(ctx context.Context, req readRequest) (reading, error) {
	disks, err := m.blockDevices()
	if err != nil {
		return reading{}, err
	}

	cache := map[string]smartResult{}
	queryOnce := func(disk string) smartResult {
		if _, isCached := cache[disk]; !isCached {
			cache[disk] = m.querySMART(ctx, disk)
		}
		return cache[disk]
	}

	controllerDisks, scanErr := m.findControllerDisks(ctx, disks, req.last.Part.GetDisks(), queryOnce)
	r, err := healthReading(append(disks, controllerDisks...), req, func(disk string) (string, string, error) {
		result := queryOnce(disk)
		return result.health, result.detail, result.err
	})
	return r, cmp.Or(err, scanErr)
}

// healthReading sets the health of each disk from queryHealth, and returns the reading. It is an
// error if a disk that has reported its health before stops doing so, unless the disk is asleep.
func healthReading(disks []*fleetv1.Disk, req readRequest, queryHealth func(disk string) (health, detail string, err error)) (_ reading, err error) {
	failing := newFactSet("disk_health")
	r := newReading(&fleetv1.Inventory{Disks: disks}, failing)
	r.SavedTimes = map[string]time.Time{} // when each disk last reported its health
	copyHealth(disks, req.last.Part.GetDisks())

	for _, d := range disks {
		health, detail, queryErr := queryHealth(d.Name)
		lastReported, hasReported := req.last.SavedTimes[diskID(d)]
		if hasReported || health != "" {
			r.SavedTimes[diskID(d)] = ifElse(health != "", req.now, lastReported)
		}
		if queryErr != nil {
			detail = queryErr.Error()
			err = queryErr
		} else if hasReported && health == "" && detail != detailAsleep {
			err = cmp.Or(err, fmt.Errorf("disk %s no longer reports its health: %s", d.Name, detail))
		}

		// d still has its verdict from the last reading. A sleeping disk keeps that verdict. A
		// failing disk also keeps it if it stops answering.
		isStaleVerdict := d.Health == "ok" && detail != detailAsleep
		if health != "" || d.Health == "" || isStaleVerdict {
			d.Health = health
			d.HealthDetail = detail
		}

		if d.Health != "" {
			r.Gauges = append(r.Gauges, boolGauge(series.DiskFailing, d.Name, d.Health == "failing"))
		}
		if d.Health == "failing" {
			failing.values[d.Name] = d.Health
			if strings.HasPrefix(d.HealthDetail, detailTooHot) {
				r.Gauges = append(r.Gauges, boolGauge(series.DiskOverheated, d.Name, true))
			}
		}
	}
	return r, err
}

const detailAsleep = "the disk is asleep"

// querySMART runs smartctl for one disk, without waking it. The name of a disk behind a RAID
// controller has the form "DEVICE TYPE".
func (m machine) querySMART(ctx context.Context, name string) (result smartResult) {
	disk, deviceType, behindController := strings.Cut(name, " ")
	isSCSI := strings.HasPrefix(disk, "sd")
	if !isSCSI && !behindController && !strings.HasPrefix(disk, "nvme") {
		return smartResult{detail: "this kind of disk has no SMART"}
	}
	// Opening a device that the kernel has suspended would resume it.
	if m.readText("/sys/block/"+disk+"/device/power/runtime_status") == "suspended" {
		return smartResult{detail: detailAsleep}
	}

	args := []string{"--json=c", "--nocheck=standby", "--health", "--attributes"}
	if behindController {
		args = append(args, "--info", "-d", deviceType)
	}
	var report *smartReport
	err := m.runProgram(ctx, func(r io.Reader) error { return json.NewDecoder(r).Decode(&report) }, "smartctl", append(args, "/dev/"+disk)...)
	if report == nil { // if there is a report, the exit status adds nothing to it
		return smartResult{err: err}
	}

	result = smartResult{model: cmp.Or(report.Model, report.SCSIModel), serial: report.Serial, size: report.Capacity.Bytes}
	// If the disk gives no verdict, look for the reason: it is asleep, or the node lacks rights.
	switch result.health, result.detail = report.assessHealth(); {
	case result.health != "":
	case strings.HasPrefix(result.detail, "Device is in "):
		result.detail = detailAsleep
	case strings.Contains(result.detail, "Permission denied"):
		return smartResult{err: permanentError{causeDenied, "smartctl needs root's rights"}}
	case isSCSI && m.lacksRawIO():
		return smartResult{err: permanentError{causeDenied, "smartctl needs CAP_SYS_RAWIO for SATA disks, which the node does not have"}}
	}
	return result
}

// lacksRawIO reports whether the node is known to lack the capability CAP_SYS_RAWIO.
func (m machine) lacksRawIO() bool {
	const capSysRawIO = 17
	capabilities, err := strconv.ParseUint(findSetting(m.readText("/proc/self/status"), "CapEff", ":"), 16, 64)
	return err == nil && capabilities&(1<<capSysRawIO) == 0
}

// mergeHealth copies the health of each disk from healthPart to inv, and adds the disks behind RAID
// controllers, which only smartctl can see.
func mergeHealth(inv, healthPart *fleetv1.Inventory) {
	copyHealth(inv.GetDisks(), healthPart.GetDisks())
	inv.Disks = append(inv.Disks, slices.DeleteFunc(slices.Clone(healthPart.GetDisks()), func(d *fleetv1.Disk) bool { return !isBehindController(d) })...)
}

// copyHealth copies the health of each assessed disk to the entry in disks with the same name and
// ID.
func copyHealth(disks, assessed []*fleetv1.Disk) {
	for _, d := range disks {
		for _, from := range assessed {
			if from.GetName() == d.GetName() && diskID(from) == diskID(d) {
				d.Health, d.HealthDetail = from.GetHealth(), from.GetHealthDetail()
			}
		}
	}
}
