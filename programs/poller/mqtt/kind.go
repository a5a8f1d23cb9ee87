package mqtt

import (
	"crypto/tls"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/source"
	"warren/programs/poller/kind"
	"warren/programs/poller/mqtt/client"
	"warren/programs/poller/mqtt/dialect"
	"warren/programs/poller/mqtt/sensor"
)

// Kind describes the kind "mqtt".
func Kind() kind.Kind {
	patternOption := func(name, help string, list bool) *agentlessv1.Option {
		return &agentlessv1.Option{
			Name: name, Type: kind.TextOption, Help: help, List: list,
			Pattern: `(([^+#$/][^+#]*|/[^+#]*)?/)?\+(/[^+#]*)?`, Form: "a topic without #, in which one whole level is + for the sensor's name, such as sensors/+/state",
		}
	}
	prefixOption := func(name, help, defaultValue string) *agentlessv1.Option {
		return &agentlessv1.Option{Name: name, Type: kind.TextOption, Help: help, Default: defaultValue, Pattern: `[^+#$]([^+#]*[^+#/])?`, Form: "a topic without + and #"}
	}

	return kind.Kind{
		Kind: &agentlessv1.Kind{
			Name: "mqtt", Help: "Listens to an MQTT broker, and makes a device of each sensor.",
			Target: agentlessv1.TargetForm_TARGET_FORM_BROKER, Example: "mqtt://10.1.0.8:1883", Many: true,
			Secret: "the password, or the key of --certificate in PEM, or both", Actions: []string{"set", "update", "forget"},
			Options: slices.Concat([]*agentlessv1.Option{
				patternOption("topic", "read flat JSON on these topics, the + being the sensor's name", true),
				patternOption("set-topic", "where flat JSON sensors take settings, if not on set in place of the last level of --topic", false),
				patternOption("update-topic", "where sensors without a command of their own take firmware updates", false),
				{Name: "update-payload", Type: kind.TextOption, Help: "what is sent on --update-topic, with {version} and {url} filled in"},
				{Name: "awake", Type: kind.FlagOption, Help: "flat JSON sensors stay connected, so an update need not wait for their next message"},
				{Name: "silent-after", Type: kind.DurationOption, Help: "when a sensor counts as silent, if that is not to be learnt from each"},
				{
					Name: "dialect", Type: kind.TextOption, List: true, Help: "look only for these dialects; json is only --topic",
					Choices: []string{"json", "home-assistant", "zigbee2mqtt", "tasmota", "shelly"},
				},
				prefixOption("discovery-prefix", "the topic below which Home Assistant's discovery lies", "homeassistant"),
				prefixOption("zigbee2mqtt-topic", "Zigbee2MQTT's base topic; one of a single level is found by itself", "zigbee2mqtt"),
				kind.Username(),
				{
					Name: "client-id", Type: kind.TextOption, Help: "the MQTT client ID, in which {random} keeps two connections from replacing each other",
					Pattern: `[!-~]{1,128}`, Form: "up to 128 ASCII characters without spaces, such as plant-{random}",
				},
				{Name: "certificate", Type: kind.FileOption, Help: "log in with the client certificate in this PEM file, whose key is in the secret"},
			}, kind.TLSOptions(), []*agentlessv1.Option{
				kind.ServerName(),
				{Name: "mqtt-version", Type: kind.TextOption, Help: "speak only this version, instead of 5 and then 3.1.1", Choices: []string{"5", "3.1.1"}},
				kind.MaxDevices(), kind.Timeout(),
			}),
		},
		Class: "sensor", Timeout: 10 * time.Second,
		Open: openBroker,
	}
}

func openBroker(s kind.Source) (kind.Prober, error) {
	silentAfter, _ := time.ParseDuration(s.Option("silent-after")) // source.Check has validated it
	hub := dialect.NewHub(sensor.NewTable(s.Devices, s.Number(source.MaxDevicesOption), silentAfter))
	b := &broker{source: s, hub: hub, firstAttemptDone: make(chan struct{})}
	b.flat = &dialect.Flat{Hub: hub, Patterns: s.List("topic"), SetTopic: s.Option("set-topic"), UpdateTopic: s.Option("update-topic"), UpdatePayload: s.Option("update-payload")}
	b.flat.Awake = s.Flag("awake")
	if i := slices.IndexFunc(b.flat.Patterns, func(p string) bool { return !client.ValidFilter(p) }); i >= 0 {
		return nil, fmt.Errorf("--topic %.60q is too long or has too many levels", b.flat.Patterns[i])
	}

	for _, d := range []dialect.Dialect{
		dialect.Zigbee2MQTT(hub, s.Option("zigbee2mqtt-topic")), dialect.Tasmota(hub), dialect.Shelly(hub),
		dialect.HomeAssistant(hub, s.Option("discovery-prefix")), // last, since it leaves the other dialects' devices to them
	} {
		if chosen := s.List("dialect"); len(chosen) == 0 || slices.Contains(chosen, d.Name()) {
			b.discoveryDialects = append(b.discoveryDialects, d)
		}
	}
	if len(b.discoveryDialects)+len(b.flat.Patterns) == 0 {
		return nil, errors.New("--dialect json reads nothing without --topic; give one, such as sensors/+/state")
	}

	err := b.readCredentials()
	return b, err
}

// readCredentials sets the login and the TLS configuration from the source's options and secret.
// The secret may contain PEM blocks, and the rest of the secret is the password.
func (b *broker) readCredentials() (err error) {
	s := b.source
	pemBlock := regexp.MustCompile(`(?s)-----BEGIN [A-Z0-9 ]+-----.*?-----END [A-Z0-9 ]+-----`)
	b.login = client.Config{Username: s.Option("username"), Password: string(s.Secret), ClientID: s.Option("client-id")}
	certificate := s.Option("certificate")
	hasKey := pemBlock.Match(s.Secret)
	if hasKey {
		b.login.Password = strings.Trim(pemBlock.ReplaceAllString(b.login.Password, ""), "\r\n")
	}

	switch usesTLS := s.Target.URL.Scheme == "mqtts"; {
	case b.login.Password != "" && b.login.Username == "" && certificate == "" && !hasKey:
		return errors.New("the secret is a password, which needs --username")
	case !usesTLS && (hasKey || certificate+s.Option("ca")+s.Option("fingerprint") != ""):
		return errors.New("certificates and keys need TLS; give a target that begins with mqtts://")
	case !usesTLS:
		return nil
	}

	b.tls, err = s.TLS(nil)
	if err != nil {
		return err
	}
	if certificate == "" && !hasKey {
		return nil
	}

	if b.login.Username == "" { // The text that openssl writes around a key is not a password.
		b.login.Password = ""
	}
	if certificate == "" {
		certificate = string(s.Secret)
	}
	if b.certificate, err = tls.X509KeyPair([]byte(certificate), s.Secret); err != nil {
		return errors.New("the client certificate cannot be used: --certificate has to hold it, and the secret its key, both in PEM and not encrypted")
	}
	return nil
}
