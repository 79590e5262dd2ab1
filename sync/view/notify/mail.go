package notify

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/wneessen/go-mail"
)

// mailReceiver sends email through one SMTP server.
type mailReceiver struct {
	host    string
	options []mail.Option
	from    string
	to      []string
}

// newMailReceiver parses a URL such as smtps://user:password@host:465/?from=a@example.com&to=b@example.com,c@example.com. The
// scheme smtp requires STARTTLS. For a local relay without TLS, add tls=none.
func newMailReceiver(u *url.URL) (Receiver, error) {
	query := u.Query()
	receiver := mailReceiver{host: u.Hostname(), from: query.Get("from"), to: strings.Split(query.Get("to"), ",")}
	if receiver.from == "" || query.Get("to") == "" {
		return nil, errors.New("an email receiver needs from and to behind a question mark")
	}

	receiver.options = []mail.Option{mail.WithTimeout(sendTimeout)}
	port := 587
	switch {
	case u.Scheme == "smtps":
		receiver.options = append(receiver.options, mail.WithSSL())
		port = 465
	case u.Scheme == "smtp" && query.Get("tls") == "none":
		receiver.options = append(receiver.options, mail.WithTLSPolicy(mail.NoTLS))
		port = 25
	case u.Scheme == "smtp":
		receiver.options = append(receiver.options, mail.WithTLSPolicy(mail.TLSMandatory))
	default:
		return nil, errors.New("the address of an email receiver begins with smtps:// or smtp://")
	}

	if text := u.Port(); text != "" {
		var err error
		if port, err = strconv.Atoi(text); err != nil {
			return nil, errors.New("the port of the mail server is no number")
		}
	}
	receiver.options = append(receiver.options, mail.WithPort(port))

	if password, set := u.User.Password(); set {
		receiver.options = append(receiver.options,
			mail.WithSMTPAuth(mail.SMTPAuthAutoDiscover),
			mail.WithUsername(u.User.Username()),
			mail.WithPassword(password))
	}

	// A trial message finds an invalid address now, and not with the first notification.
	if _, err := receiver.buildMessage(Notice{}); err != nil {
		return nil, errors.New("from or to of an email receiver is no address")
	}
	return receiver, nil
}

func (m mailReceiver) Service() string { return "email" }

func (m mailReceiver) buildMessage(n Notice) (*mail.Msg, error) {
	message := mail.NewMsg()
	if err := errors.Join(message.From(m.from), message.To(m.to...)); err != nil {
		return nil, err
	}

	title, body := n.formatText()
	if n.URL != "" {
		body += "\n\n" + n.URL
	}
	message.Subject("[quorate] " + title)
	message.SetBodyString(mail.TypeTextPlain, body+"\n")
	return message, nil
}

// Send submits the message to the SMTP server. It does not learn whether the server delivers it.
func (m mailReceiver) Send(ctx context.Context, n Notice) error {
	message, err := m.buildMessage(n)
	if err != nil {
		return fmt.Errorf("email: %w: no message can be made of it", ErrRefused)
	}

	client, err := mail.NewClient(m.host, m.options...)
	if err != nil {
		return fmt.Errorf("email through %s: %w: the server cannot be asked like that", m.host, ErrRefused)
	}

	if err := client.DialAndSendWithContext(ctx, message); err != nil {
		// Only a reply of 5xx is final (RFC 5321, section 4.2.1). A lost connection has no code.
		if failed, ok := errors.AsType[*mail.SendError](err); ok && failed.ErrorCode() >= 500 {
			return fmt.Errorf("email through %s: %w: %w", m.host, ErrRefused, err)
		}
		return fmt.Errorf("email through %s: %w", m.host, err)
	}
	return nil
}
