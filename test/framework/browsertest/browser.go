package browsertest

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"time"
)

// A Browser is a Chromium process that is controlled through the DevTools protocol:
// https://chromedevtools.github.io/devtools-protocol/
type Browser struct {
	process                   *exec.Cmd
	requestPipe, responsePipe *os.File
	messages                  *bufio.Reader
	lastID                    int
}

// message is a DevTools response or event. Only an event has a method.
type message struct {
	ID      int    `json:"id"`
	Method  string `json:"method"`
	Session string `json:"sessionId"`
	Params  struct {
		Type  string
		Entry struct{ Level string }
	} `json:"params"`
	Result json.RawMessage `json:"result"`
	Error  json.RawMessage `json:"error"`
}

// Start starts a browser that stores its profile in profileDir.
func Start(profileDir string) (*Browser, error) {
	childIn, requestPipe, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	responsePipe, childOut, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	// Chromium's sandbox does not run as root. It is not needed, because the tests load only their own pages.
	process := exec.CommandContext(context.Background(), "chromium", "--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage",
		"--remote-debugging-pipe", "--user-data-dir="+profileDir, "about:blank")
	process.ExtraFiles = []*os.File{childIn, childOut} // file descriptors 3 and 4; Chromium exits when they are closed
	err = errors.Join(process.Start(), childIn.Close(), childOut.Close())
	return &Browser{process, requestPipe, responsePipe, bufio.NewReader(responsePipe), 0}, err
}

// Close closes the browser and waits for it to exit.
func (b *Browser) Close() {
	_, _ = io.WriteString(b.requestPipe, `{"id": 0, "method": "Browser.close"}`+"\x00") // Chromium exits without a response
	_ = b.process.Wait()
	_ = errors.Join(b.requestPipe.Close(), b.responsePipe.Close())
}

// call sends a command and waits for its response. Events that arrive in the meantime are passed to the page.
func (b *Browser) call(page *Page, method string, params, result any) error {
	b.lastID++
	request := map[string]any{"id": b.lastID, "method": method}
	if params != nil {
		request["params"] = params
	}
	if page.session != "" {
		request["sessionId"] = page.session
	}
	data, err := json.Marshal(request)
	if err != nil {
		return err
	}
	if _, err := b.requestPipe.Write(append(data, 0)); err != nil {
		return err
	}
	if err := b.responsePipe.SetReadDeadline(time.Now().Add(waitTimeout)); err != nil {
		return err
	}
	for {
		text, err := b.messages.ReadBytes(0)
		if err != nil {
			return err
		}
		var msg message
		if err := json.Unmarshal(text[:len(text)-1], &msg); err != nil {
			return err
		}
		switch {
		case msg.ID != b.lastID:
			page.recordConsoleError(msg, string(text))
		case len(msg.Error) > 0:
			return protocolError(msg.Error)
		case result != nil:
			return json.Unmarshal(msg.Result, result)
		default:
			return nil
		}
	}
}

// protocolError is the browser's error response to a command.
type protocolError json.RawMessage

func (e protocolError) Error() string { return string(e) }
