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

// smartReport is the part of smartctl's JSON that health is judged by.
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

// health is the disk's own verdict. Wear is told, but alarms nobody.
func (s smartReport) health() (health, detail string) {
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
		sectors := map[int]string{5: "reallocated", 197: "pending", 198: "uncorrectable"}[a.ID]
		if n := a.Raw.Value & 0xffff; sectors != "" && n > 0 { // some makers use the upper bytes otherwise
			notes = append(notes, fmt.Sprintf("%s sectors: %d", sectors, n))
		}
	}
	if s.NVMe.MediaErrors > 0 {
		notes = append(notes, fmt.Sprintf("media errors: %.0f", s.NVMe.MediaErrors))
	}
	if s.NVMe.Used >= 80 {
		notes = append(notes, fmt.Sprintf("%d%% of its rated life is used", s.NVMe.Used))
	}
	return pick(s.Status.Passed, "ok", "failing"), strings.Join(notes, "; ")
}

// tooHot begins the detail of a disk that has no other reason to be failing.
const tooHot = "its temperature is out of range"

// nvmeWarnings names the bits of the field Critical Warning in the NVM Express Base
// Specification's health log. The temperature comes last.
func (s smartReport) nvmeWarnings() (notes []string) {
	const temperature = 1
	for bit, meaning := range [8]string{
		0: "its spare capacity is used up", 2: "its reliability is degraded", 3: "it has turned read-only",
		4: "the backup of its volatile memory has failed", 5: "its persistent memory has turned read-only",
	} {
		if s.NVMe.Warning&(1<<bit) != 0 && bit != temperature {
			notes = append(notes, cmp.Or(meaning, fmt.Sprintf("critical warning %#02x", 1<<bit)))
		}
	}
	if s.NVMe.Warning&(1<<temperature) != 0 {
		notes = append(notes, tooHot+pick(s.NVMe.Celsius != 0, fmt.Sprintf(" (%d °C)", s.NVMe.Celsius), ""))
	}
	return notes
}

// smartAnswer is what asking one disk has given.
type smartAnswer struct {
	health, detail, model, serial string
	size                          uint64
	err                           error
}

func (m machine) diskHealth(ctx context.Context, req request) (reading, error) {
	disks, err := m.blockDevices()
	if err != nil {
		return reading{}, err
	}
	answers := map[string]smartAnswer{}
	ask := func(disk string) smartAnswer {
		if _, asked := answers[disk]; !asked {
			answers[disk] = m.smart(ctx, disk)
		}
		return answers[disk]
	}
	hidden, scanErr := m.controllerDisks(ctx, disks, req.last.Part.GetDisks(), ask)
	r, err := healthReading(append(disks, hidden...), req, func(disk string) (string, string, error) {
		a := ask(disk)
		return a.health, a.detail, a.err
	})
	return r, cmp.Or(err, scanErr)
}

func healthReading(disks []*fleetv1.Disk, req request, ask func(disk string) (health, detail string, err error)) (_ reading, err error) {
	failing := factsOf("disk_health")
	r := found(&fleetv1.Inventory{Disks: disks}, failing)
	r.Seen = map[string]time.Time{} // when each disk last told its health
	copyHealth(disks, req.last.Part.GetDisks())
	for _, d := range disks {
		health, detail, smartErr := ask(d.Name)
		told, known := req.last.Seen[diskID(d)]
		if known || health != "" {
			r.Seen[diskID(d)] = pick(health != "", req.now, told)
		}
		if smartErr != nil {
			detail = smartErr.Error()
			err = smartErr
		} else if known && health == "" && detail != asleep {
			err = cmp.Or(err, fmt.Errorf("disk %s no longer reports its health: %s", d.Name, detail))
		}
		// A sleeping disk keeps its verdict, and a failing one does not heal by
		// falling silent.
		isStaleVerdict := d.Health == "ok" && detail != asleep
		if health != "" || d.Health == "" || isStaleVerdict {
			d.Health = health
			d.HealthDetail = detail
		}
		if d.Health != "" {
			r.Gauges = append(r.Gauges, boolean(series.DiskFailing, d.Name, d.Health == "failing"))
		}
		if d.Health == "failing" {
			failing.values[d.Name] = d.Health
			if strings.HasPrefix(d.HealthDetail, tooHot) {
				r.Gauges = append(r.Gauges, boolean(series.DiskOverheated, d.Name, true))
			}
		}
	}
	return r, err
}

const asleep = "the disk is asleep"

func (m machine) smart(ctx context.Context, name string) (a smartAnswer) {
	disk, kind, hidden := strings.Cut(name, " ")
	scsi := strings.HasPrefix(disk, "sd")
	if !scsi && !hidden && !strings.HasPrefix(disk, "nvme") {
		return smartAnswer{detail: "this kind of disk has no SMART"}
	}
	// Opening a device that the kernel has suspended would resume it.
	if m.text("/sys/block/"+disk+"/device/power/runtime_status") == "suspended" {
		return smartAnswer{detail: asleep}
	}
	args := []string{"--json=c", "--nocheck=standby", "--health", "--attributes"}
	if hidden {
		args = append(args, "--info", "-d", kind)
	}
	var report *smartReport
	err := m.run(ctx, func(r io.Reader) error { return json.NewDecoder(r).Decode(&report) }, "smartctl", append(args, "/dev/"+disk)...)
	if report == nil { // with a report, the exit status only repeats it
		return smartAnswer{err: err}
	}
	a = smartAnswer{model: cmp.Or(report.Model, report.SCSIModel), serial: report.Serial, size: report.Capacity.Bytes}
	switch a.health, a.detail = report.health(); {
	case a.health != "":
	case strings.HasPrefix(a.detail, "Device is in "):
		a.detail = asleep
	case strings.Contains(a.detail, "Permission denied"):
		return smartAnswer{err: obstacle{denied, "smartctl needs root's rights"}}
	case scsi && m.lacksRawIO():
		return smartAnswer{err: obstacle{denied, "smartctl needs CAP_SYS_RAWIO for SATA disks, which the node does not have"}}
	}
	return a
}

func (m machine) lacksRawIO() bool {
	const capSysRawIO = 17
	set, err := strconv.ParseUint(setting(m.text("/proc/self/status"), "CapEff", ":"), 16, 64)
	return err == nil && set&(1<<capSysRawIO) == 0
}

// mergeHealth adds verdicts to inv, and the disks that only smartctl knows of.
func mergeHealth(inv, verdicts *fleetv1.Inventory) {
	copyHealth(inv.GetDisks(), verdicts.GetDisks())
	inv.Disks = append(inv.Disks, slices.DeleteFunc(slices.Clone(verdicts.GetDisks()), func(d *fleetv1.Disk) bool { return !behindController(d) })...)
}

// copyHealth copies verdicts to the disks that they were given for.
func copyHealth(disks, verdicts []*fleetv1.Disk) {
	for _, d := range disks {
		for _, v := range verdicts {
			if v.GetName() == d.GetName() && diskID(v) == diskID(d) {
				d.Health, d.HealthDetail = v.GetHealth(), v.GetHealthDetail()
			}
		}
	}
}
