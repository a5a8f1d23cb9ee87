package mqtttest

import (
	"sync"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
)

// Client is a connection by MQTT 3.1.1 that comes back, with its subscriptions, after a restart
// of the broker. It is a simulated.Broker.
type Client struct {
	client paho.Client
	// subscribed has a paho.MessageHandler for each filter.
	subscribed sync.Map
}

// Client connects until the test ends.
func (b *Broker) Client(t testing.TB) *Client {
	t.Helper()
	c, err := Connect(b.Address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// Connect connects to HOST:PORT.
func Connect(address string) (*Client, error) {
	c := &Client{}
	options := paho.NewClientOptions().AddBroker("tcp://" + address).SetMaxReconnectInterval(200 * time.Millisecond).SetOrderMatters(false)
	options.SetOnConnectHandler(func(client paho.Client) {
		for filter, handler := range c.subscribed.Range {
			client.Subscribe(filter.(string), 0, handler.(paho.MessageHandler))
		}
	})
	c.client = paho.NewClient(options)
	return c, wait(c.client.Connect())
}

// Publish sends a message, and does not wait for the broker.
func (c *Client) Publish(topic string, payload []byte) { c.client.Publish(topic, 0, false, payload) }

// Retain returns when the broker has a retained message.
func (c *Client) Retain(topic string, payload []byte) error {
	return wait(c.client.Publish(topic, 1, true, payload))
}

// Subscribe calls take for each message, each time in a goroutine of its own.
func (c *Client) Subscribe(filter string, take func(topic string, payload []byte)) error {
	handler := paho.MessageHandler(func(_ paho.Client, m paho.Message) { take(m.Topic(), m.Payload()) })
	c.subscribed.Store(filter, handler)
	return wait(c.client.Subscribe(filter, 0, handler))
}

// Close disconnects.
func (c *Client) Close() { c.client.Disconnect(100) }

func wait(t paho.Token) error {
	t.Wait()
	return t.Error()
}
