package mqtttest

import (
	"sync"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
)

// Client is an MQTT 3.1.1 client. After a restart of the broker it reconnects and renews its
// subscriptions. It implements simulated.Broker.
type Client struct {
	client paho.Client
	// subscribed maps each topic filter to its paho.MessageHandler.
	subscribed sync.Map
}

// Client returns a client that is connected to b until the test ends.
func (b *Broker) Client(t testing.TB) *Client {
	t.Helper()
	c, err := Connect(b.Address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// Connect returns a client that is connected to the broker at address, which is HOST:PORT.
func Connect(address string) (*Client, error) {
	c := &Client{}
	options := paho.NewClientOptions().AddBroker("tcp://" + address).SetMaxReconnectInterval(200 * time.Millisecond).SetOrderMatters(false)
	options.SetOnConnectHandler(func(client paho.Client) {
		for filter, handler := range c.subscribed.Range {
			client.Subscribe(filter.(string), 0, handler.(paho.MessageHandler))
		}
	})

	c.client = paho.NewClient(options)
	return c, waitForToken(c.client.Connect())
}

// Publish sends a message, and does not wait for the broker.
func (c *Client) Publish(topic string, payload []byte) { c.client.Publish(topic, 0, false, payload) }

// Retain publishes a retained message, and waits until the broker has it.
func (c *Client) Retain(topic string, payload []byte) error {
	return waitForToken(c.client.Publish(topic, 1, true, payload))
}

// Subscribe calls onMessage for each message that matches filter, each time in a new goroutine.
func (c *Client) Subscribe(filter string, onMessage func(topic string, payload []byte)) error {
	handler := paho.MessageHandler(func(_ paho.Client, m paho.Message) { onMessage(m.Topic(), m.Payload()) })
	c.subscribed.Store(filter, handler)
	return waitForToken(c.client.Subscribe(filter, 0, handler))
}

// Close disconnects.
func (c *Client) Close() { c.client.Disconnect(100) }

func waitForToken(t paho.Token) error {
	t.Wait()
	return t.Error()
}
