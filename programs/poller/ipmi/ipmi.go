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

// commandWait is how long a controller may take to confirm an action.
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
		Class: "server", Timeout: 55 * time.Second, Overruns: true,
		Open: func(s kind.Source) (kind.Prober, error) {
			return &prober{Source: s, suites: [2]types.CipherSuiteID{types.CipherSuiteID17, types.CipherSuiteID3}}, nil
		},
	}
}

type prober struct {
	kind.Source
	// suites are the cipher suites to try, beginning with the one that worked last.
	suites   [2]types.CipherSuiteID
	logins   server.Logins
	reporter server.Reporter
	records  repository
	log      eventLog
}

// Poll implements kind.Prober.
func (p *prober) Poll(ctx context.Context, r *kind.Reading) error {
	return p.withSession(ctx, types.PrivilegeLevelUser, func(c *client.Client) error {
		status, err := c.GetChassisStatus(ctx)
		if err != nil {
			return fmt.Errorf("the power state cannot be read: %w", p.explain(ctx, err))
		}
		state := server.State{Hardware: &fleetv1.Hardware{}, Power: powerOf(status), Parts: []server.Part{chassisPart(status)}}
		read := func(section string, do func() error) {
			if err := catchPanic(do); err != nil && !isUnsupported(err) {
				r.Unread(section, p.explain(ctx, err))
				r.Found("Not all of its %s could be read: %v.", strings.ReplaceAll(section, "_", " "), p.explain(ctx, err))
			}
		}
		read("hardware", func() error { return readHardware(ctx, c, state.Hardware) })
		unreadBefore := len(r.Inventory.GetUnread())
		read("sensors", func() error { return p.readSensors(ctx, c, &state) })
		state.Partial = len(r.Inventory.GetUnread()) > unreadBefore
		read("event_log", func() error { return p.readLog(ctx, c, r) })
		if drawn, err := c.GetDCMIPowerReading(ctx); err == nil && drawn.PowerMeasurementActive { // many controllers lack it
			state.Watts = new(float64(drawn.CurrentPower))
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

// chassisPart returns the part that stands for the whole system, which fails with any fault of the
// chassis.
func chassisPart(status *chassis.GetChassisStatusResponse) server.Part {
	var faults []string
	for i, set := range []bool{status.PowerFault, status.PowerOverload, status.PowerControlFault, status.CollingFanFault, status.DriveFault} {
		if set {
			faults = append(faults, []string{"power fault", "power overload", "power control fault", "cooling fault", "drive fault"}[i])
		}
	}
	if len(faults) > 0 {
		return server.Part{Kind: server.System, Name: "System", Health: server.Failed, Detail: strings.Join(faults, ", ")}
	}
	return server.Part{Kind: server.System, Name: "System", Health: server.OK}
}

// readHardware fills in h. The firmware is the controller's, since IPMI does not give the server's.
// In the FRU data, the product takes precedence over the board.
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
	text := func(format types.TypeLength, raw []byte) string { return kind.Text(types.FRUFieldString(format, raw)) }
	if area := fru.ProductInfoArea; area != nil {
		h.Vendor = text(area.ManufacturerTypeLength, area.Manufacturer)
		h.Serial = text(area.SerialNumberTypeLength, area.SerialNumber)
		h.Model = cmp.Or(text(area.NameTypeLength, area.Name), text(area.PartModelTypeLength, area.PartModel))
	}
	if area := fru.ChassisInfoArea; area != nil {
		h.Serial = cmp.Or(h.GetSerial(), text(area.SerialNumberTypeLength, area.SerialNumber))
	}
	if area := fru.BoardInfoArea; area != nil {
		h.Vendor = cmp.Or(h.GetVendor(), text(area.ManufacturerTypeLength, area.Manufacturer))
		h.Model = cmp.Or(h.GetModel(), text(area.ProductNameTypeLength, area.ProductName))
		h.Serial = cmp.Or(h.GetSerial(), text(area.SerialNumberTypeLength, area.SerialNumber))
	}
	return nil
}

// Act implements kind.Actor.
func (p *prober) Act(ctx context.Context, action string) (done string, err error) {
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
		sent := "the IPMI command " + command.name
		if status, err := c.GetChassisStatus(ctx); err == nil {
			power = powerOf(status)
		}
		done = server.AlreadyDone(action, power)
		switch {
		case action == server.Reset && power == "off":
			return server.ErrOff
		case action == server.Shutdown && power == "off": // the button would switch it on
			return nil
		}
		// The packet is not repeated, or a slow controller might reset the server twice.
		_, err := c.WithRetry(0).WithTimeout(commandWait).ChassisControl(ctx, command.code)
		switch _, refused := types.IsResponseError(err); {
		case err == nil:
			done = server.Sent(action, power, sent)
		case done != "": // the power was as wanted already, so the failure does not matter
		case refused:
			return p.explain(ctx, err)
		default:
			return server.Unconfirmed(sent, p.explain(ctx, err))
		}
		return nil
	})
	return done, err
}
