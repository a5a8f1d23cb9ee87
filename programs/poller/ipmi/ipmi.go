package ipmi

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/bougou/go-ipmi/pkg/client"
	"github.com/bougou/go-ipmi/pkg/command/chassis"
	"github.com/bougou/go-ipmi/pkg/types"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/programs/poller/internal/server"
	"warren/programs/poller/kind"
)

// commandWait is how long the management controller may take to confirm an action.
const commandWait = 20 * time.Second

// Kind describes the kind "ipmi".
func Kind() kind.Kind {
	user := kind.Username()
	user.Required = true
	return kind.Kind{
		Kind: &agentlessv1.Kind{
			Name: "ipmi", Help: "Reads a server's health from its management controller by IPMI 2.0, and switches its power.",
			Target: agentlessv1.TargetForm_TARGET_FORM_HOST_PORT, Port: 623, Example: "10.1.0.20", Secret: "the password", NeedsSecret: true,
			Options: []*agentlessv1.Option{user, kind.Timeout()}, Actions: server.Actions(),
		},
		Class: "server", Timeout: 55 * time.Second, MayOverrun: true,
		Open: func(s kind.Source) (kind.Prober, error) {
			return &prober{Source: s, suites: [2]types.CipherSuiteID{types.CipherSuiteID17, types.CipherSuiteID3}}, nil
		},
	}
}

type prober struct {
	kind.Source
	// suites are the cipher suites to try, beginning with the one that worked last.
	suites       [2]types.CipherSuiteID
	loginBackoff server.LoginBackoff
	reporter     server.Reporter
	repository   sdrRepository
	log          eventLog
}

// Poll implements kind.Prober.
func (p *prober) Poll(ctx context.Context, r *kind.Reading) error {
	return p.withSession(ctx, types.PrivilegeLevelUser, func(c *client.Client) error {
		status, err := c.GetChassisStatus(ctx)
		if err != nil {
			return fmt.Errorf("the power state cannot be read: %w", p.explainError(ctx, err))
		}

		state := server.State{Hardware: &fleetv1.Hardware{}, Power: powerOf(status), Parts: []server.Part{chassisPart(status)}}
		readSection := func(section string, read func() error) {
			if err := catchPanic(read); err != nil && !isUnsupported(err) {
				r.MarkUnread(section, p.explainError(ctx, err))
				r.AddFinding("Not all of its %s could be read: %v.", strings.ReplaceAll(section, "_", " "), p.explainError(ctx, err))
			}
		}

		readSection("hardware", func() error { return readHardware(ctx, c, state.Hardware) })
		unreadBefore := len(r.Inventory.GetUnread())
		readSection("sensors", func() error { return p.readSensors(ctx, c, &state) })
		state.Partial = len(r.Inventory.GetUnread()) > unreadBefore
		readSection("event_log", func() error { return p.readLog(ctx, c, r) })
		// An error is ignored, since many controllers cannot measure power.
		if powerReading, err := c.GetDCMIPowerReading(ctx); err == nil && powerReading.PowerMeasurementActive {
			state.Watts = new(float64(powerReading.CurrentPower))
		}

		p.reporter.Report(r, state)
		return nil
	})
}

func powerOf(status *chassis.GetChassisStatusResponse) string {
	if status.PowerIsOn {
		return "on"
	}
	return "off"
}

// chassisPart returns the part that stands for the whole system. The part has failed if the chassis
// reports any fault.
func chassisPart(status *chassis.GetChassisStatusResponse) server.Part {
	var faults []string
	for i, isSet := range []bool{status.PowerFault, status.PowerOverload, status.PowerControlFault, status.CollingFanFault, status.DriveFault} {
		if isSet {
			faults = append(faults, []string{"power fault", "power overload", "power control fault", "cooling fault", "drive fault"}[i])
		}
	}
	if len(faults) > 0 {
		return server.Part{Kind: server.System, Name: "System", Health: server.Failed, Detail: strings.Join(faults, ", ")}
	}
	return server.Part{Kind: server.System, Name: "System", Health: server.OK}
}

// readHardware fills in h. The firmware version is that of the management controller, since IPMI
// does not give the server's. In the FRU data, the product area takes precedence over the chassis
// and board areas.
func readHardware(ctx context.Context, c *client.Client, h *fleetv1.Hardware) error {
	id, err := c.GetDeviceID(ctx)
	if err != nil {
		return err
	}
	h.Firmware = fmt.Sprintf("%d.%02d", id.MajorFirmwareRevision, id.MinorFirmwareRevision)

	fru, err := c.GetFRU(ctx, 0, "")
	if _, refused := types.IsResponseError(err); refused || (err != nil && !id.SupportFRUInventory) {
		return nil // the server has no FRU data
	}
	if err != nil {
		return err
	}

	decode := func(format types.TypeLength, raw []byte) string { return kind.Text(types.FRUFieldString(format, raw)) }
	if area := fru.ProductInfoArea; area != nil {
		h.Vendor = decode(area.ManufacturerTypeLength, area.Manufacturer)
		h.Serial = decode(area.SerialNumberTypeLength, area.SerialNumber)
		h.Model = cmp.Or(decode(area.NameTypeLength, area.Name), decode(area.PartModelTypeLength, area.PartModel))
	}
	if area := fru.ChassisInfoArea; area != nil {
		h.Serial = cmp.Or(h.GetSerial(), decode(area.SerialNumberTypeLength, area.SerialNumber))
	}
	if area := fru.BoardInfoArea; area != nil {
		h.Vendor = cmp.Or(h.GetVendor(), decode(area.ManufacturerTypeLength, area.Manufacturer))
		h.Model = cmp.Or(h.GetModel(), decode(area.ProductNameTypeLength, area.ProductName))
		h.Serial = cmp.Or(h.GetSerial(), decode(area.SerialNumberTypeLength, area.SerialNumber))
	}
	return nil
}

// Act implements kind.Actor.
func (p *prober) Act(ctx context.Context, action string) (outcome string, err error) {
	command, known := map[string]struct {
		code chassis.ChassisControl
		name string
	}{
		server.On: {chassis.ChassisControlPowerUp, "power up"}, server.Off: {chassis.ChassisControlPowerDown, "power down"},
		server.Reset: {chassis.ChassisControlHardReset, "hard reset"}, server.Shutdown: {chassis.ChassisControlSoftShutdown, "soft shutdown"},
	}[action]
	if !known {
		return "", fmt.Errorf("there is no action %q", action)
	}

	err = p.withSession(ctx, types.PrivilegeLevelOperator, func(c *client.Client) error {
		power := ""
		description := "the IPMI command " + command.name
		if status, err := c.GetChassisStatus(ctx); err == nil {
			power = powerOf(status)
		}
		// AlreadyDone returns a sentence if the server is in the wanted state already, and ""
		// otherwise.
		outcome = server.AlreadyDone(action, power)
		switch {
		case action == server.Reset && power == "off":
			return server.ErrOff
		case action == server.Shutdown && power == "off":
			// A soft shutdown presses the power button, which would switch the server on.
			return nil
		}

		// The packet is not repeated, or a slow controller might reset the server twice.
		_, err := c.WithRetry(0).WithTimeout(commandWait).ChassisControl(ctx, command.code)
		switch _, refused := types.IsResponseError(err); {
		case err == nil:
			outcome = server.DescribeSent(action, power, description)
		case outcome != "": // the server was already in the wanted state, so the failure does not matter
		case refused:
			return p.explainError(ctx, err)
		default:
			return server.UnconfirmedError(description, p.explainError(ctx, err))
		}
		return nil
	})
	return outcome, err
}
