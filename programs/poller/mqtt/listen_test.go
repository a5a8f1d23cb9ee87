package mqtt

import (
	"bufio"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/binary"
	"encoding/pem"
	"io"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/source"
	"warren/internal/testing/mqtttest"
	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
	"warren/programs/poller/kind/kindtest"
)

func outcomeOf(t *testing.T, d kindtest.Device) string {
	t.Helper()
	return kindtest.Outcome(kindtest.Poll(t, listen(t, d)))
}

func file(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestTopicsHaveOneWildcard(t *testing.T) {
	for topic, valid := range map[string]bool{
		"sensors/+/state": true, "+": true, "+/x": true, "/+": true, "a/b/+": true, "a/+\nb/+/c": true,
		"sensors/#": false, "+/+": false, "a/+/#": false, "a/x+/b": false, "a/+x": false, "sensors/a": false, "$SYS/+": false,
	} {
		err := source.Check(Kind().Kind, &agentlessv1.Source{Target: "mqtt://127.0.0.1", EveryMs: 60_000, Options: map[string]string{"topic": topic}})
		same(t, topic, err == nil, valid)
	}
}

func TestPasswordAndAccessRules(t *testing.T) {
	needtest.Programs(t, "mosquitto_passwd")
	passwords := file(t, "lab:correct horse\n")
	if out, err := exec.CommandContext(t.Context(), "mosquitto_passwd", "-U", passwords).CombinedOutput(); err != nil {
		t.Fatal(err, string(out))
	}
	m := mqtttest.Start(t, "allow_anonymous false", "password_file "+passwords, "acl_file "+file(t, "user lab\ntopic read sensors/#\n"))
	eachVersion(t, func(t *testing.T, version string) {
		d := kindtest.Device{Target: m.URL(), Secret: "wrong horse", Options: flat("mqtt-version", version, "username", "lab")}
		contains(t, outcomeOf(t, d), "login refused")
		d.Secret = "correct horse"
		contains(t, outcomeOf(t, d), "speaks MQTT "+version)
	})
	l := &lab{t: t, broker: listen(t, kindtest.Device{Target: m.URL(), Secret: "correct horse", Options: flat("username", "lab")})}
	waittest.Until(t, "the finding", func() bool { return strings.Contains(l.outcome(), "the user may not publish") })
	l.remember("1")
	contains(t, l.do("set", sensorA, "n=1"), "error: the broker refuses the message: let the user publish")
}

// selfSigned returns a certificate for 127.0.0.1 and its key, in PEM.
func selfSigned(t *testing.T) (certificate, key string) {
	t.Helper()
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), NotBefore: time.Now().Add(-time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
	}
	template.Subject.CommonName = rand.Text()
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, _ := x509.MarshalPKCS8PrivateKey(private)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
}

func TestTLSWithAClientCertificate(t *testing.T) {
	server, serverKey := selfSigned(t)
	ours, ourKey := selfSigned(t)
	m := mqtttest.Start(t, "certfile "+file(t, server), "keyfile "+file(t, serverKey), "cafile "+file(t, ours), "require_certificate true")
	target := "mqtts://" + m.Address
	contains(t, outcomeOf(t, kindtest.Device{Target: target, Secret: ourKey, Options: flat("ca", server, "certificate", ours)}), "speaks MQTT 5")
	contains(t, outcomeOf(t, kindtest.Device{Target: target, Secret: ourKey, Options: flat("certificate", ours)}), "not trusted", "--fingerprint")
	contains(t, outcomeOf(t, kindtest.Device{Target: target, Options: flat("ca", server)}), "client certificate")

	both := kindtest.Open(t, Kind(), kindtest.Device{Target: target, Secret: ourKey + "pass word", Options: flat("certificate", ours, "username", "lab")})
	same(t, "the password beside the key", both.(*broker).login.Password, "pass word")
	for want, d := range map[string]kindtest.Device{
		"cannot be used": {Target: target, Secret: serverKey, Options: flat("certificate", ours)},
		"need TLS":       {Target: m.URL(), Secret: ourKey, Options: flat("certificate", ours, "username", "lab")},
		"--username":     {Target: target, Secret: "pass word"},
	} {
		if _, err := openBroker(d.Source(t, Kind())); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error %v lacks %q", err, want)
		}
	}
}

// fakeBroker stands in for what mosquitto cannot be made to do. It gives each packet to answer,
// and hangs up if that returns nil.
func fakeBroker(t *testing.T, answer func(kind byte, body []byte) []byte) string {
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			for in := bufio.NewReader(conn); err == nil; {
				first, _ := in.ReadByte()
				length, _ := binary.ReadUvarint(in)
				body := make([]byte, length)
				_, _ = io.ReadFull(in, body)
				reply := answer(first>>4, body)
				if reply == nil {
					break
				}
				_, err = conn.Write(reply)
			}
			conn.Close()
		}
	}()
	return "mqtt://" + listener.Addr().String()
}

func TestOldBrokerAndRefusedSubscription(t *testing.T) {
	old := func(toVersion5 []byte, granted byte) string {
		return fakeBroker(t, func(kind byte, body []byte) []byte {
			switch {
			case kind == 1 && body[6] == 5:
				return toVersion5
			case kind == 1:
				return []byte{0x20, 2, 0, 0}
			case kind == 12:
				return []byte{0xd0, 0}
			case kind == 8:
				return []byte{0x90, 3, body[0], body[1], granted}
			}
			return nil
		})
	}
	refusal, options := []byte{0x20, 2, 0, 1}, flat("dialect", "json")
	contains(t, outcomeOf(t, kindtest.Device{Target: old(refusal, 0), Options: options}), "speaks MQTT 3.1.1")
	contains(t, outcomeOf(t, kindtest.Device{Target: old(nil, 0), Options: options}), "speaks MQTT 3.1.1")
	contains(t, outcomeOf(t, kindtest.Device{Target: old(refusal, 0), Options: flat("mqtt-version", "5")}), "does not speak this version")
	contains(t, outcomeOf(t, kindtest.Device{Target: old(refusal, 0x80), Options: options}), "subscription refused", `"sensors/+/state"`)
	web := fakeBroker(t, func(byte, []byte) []byte { return []byte("HTTP/1.1 400 Bad Request\r\n\r\n") })
	contains(t, outcomeOf(t, kindtest.Device{Target: web}), "does not speak MQTT")
}

func TestHugePayloadIsSkippedWithoutMemoryOrAReconnect(t *testing.T) {
	needtest.Programs(t, "mosquitto_pub")
	size := waittest.Rounds[int64](20<<20, 200<<20)
	huge := file(t, "")
	if err := os.Truncate(huge, size); err != nil {
		t.Fatal(err)
	}
	m := mqtttest.Start(t)
	host, port, _ := net.SplitHostPort(m.Address)
	if out, err := exec.CommandContext(t.Context(), "mosquitto_pub", "-h", host, "-p", port, "-q", "1", "-r", "-t", stateOfA, "-f", huge).CombinedOutput(); err != nil {
		t.Fatal(err, string(out))
	}
	eachVersion(t, func(t *testing.T, version string) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		l := newLab(t, m, flat("mqtt-version", version))
		waittest.Until(t, "the huge message", func() bool { return l.received() > 0 })
		l.say(stateOfA, `{"n":1}`)
		runtime.ReadMemStats(&after)
		if taken := after.TotalAlloc - before.TotalAlloc; taken > uint64(size/2) {
			t.Errorf("it took %d bytes", taken)
		}
		contains(t, l.outcome(), "Ignored 1 times", "larger than 256 KiB", "dialect json: 1")
	})
}

func TestTwoPollersShareABroker(t *testing.T) {
	m := mqtttest.Start(t)
	first, second := newLab(t, m, flat()), newLab(t, m, nil)
	first.say(plugConfig, plugRunning("1.0"))
	waittest.Until(t, "the message", func() bool { return second.received() > 0 })
	same(t, "connections that ended", len(first.source.Devices.PollRequested)+len(second.source.Devices.PollRequested), 0)
}

func TestSensorOfADialectIsNotFlatJSONToo(t *testing.T) {
	l := newLab(t, mqtttest.Start(t), flat())
	l.say(stateOfA, `{"n":1}`)
	l.say("homeassistant/sensor/a/config", `{"uniq_id":"a","stat_t":"sensors/a/state","val_tpl":"{{ value_json.n }}"}`)
	l.say("homeassistant/sensor/b/config", `{"uniq_id":"b","name":"n","stat_t":"elsewhere/b"}`)
	l.say(stateOfA, `{"n":2}`)
	same(t, "keys", l.source.Devices.Keys(), []string{"ha:a", "ha:b"})
	waittest.Until(t, "the subscription that a description needs", func() bool {
		l.sensors.Publish("elsewhere/b", []byte("3"))
		return l.values("ha:b")["warren_sensor_value n"] == 3
	})
}

// A test of the source has a connection of its own, and so cannot tell of these.
func TestTheFirstIgnoredMessageOfEachSortIsAnEvent(t *testing.T) {
	l := newLab(t, mqtttest.Start(t), flat())
	events := func() (all []string) {
		r, _ := kindtest.Poll(t, l)
		for _, e := range r.Events {
			all = append(all, e.GetSummary())
		}
		return all
	}
	l.say(stateOfA, "21.5")
	l.say(stateOfA, strings.Repeat(" ", maxPayloadBytes+1))
	contains(t, strings.Join(events(), "\n"), "is not a JSON object", "is larger than 256 KiB", stateOfA)
	l.say(stateOfA, "22")
	if again := events(); len(again) > 0 {
		t.Errorf("told again: %q", again)
	}
}
