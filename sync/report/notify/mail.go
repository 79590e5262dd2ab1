package notify

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/wneessen/go-mail"

	"github.com/quorate/quorate/sync/state/outbox"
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
func newMailReceiver(address *url.URL) (Receiver, error) {
	query := address.Query()
	if query.Get("from") == "" || query.Get("to") == "" {
		return nil, errors.New("an email receiver needs from and to, as in smtps://HOST/?from=ADDRESS&to=ADDRESS")
	}

	options, err := smtpOptions(address)
	if err != nil {
		return nil, err
	}

	receiver := mailReceiver{
		host:    address.Hostname(),
		options: options,
		from:    query.Get("from"),
		to:      strings.Split(query.Get("to"), ","),
	}

	// A trial message finds an invalid address now, and not with the first notification.
	if _, err := receiver.buildMessage(Notice{}); err != nil {
		return nil, errors.New("from and to of an email receiver must be email addresses") // err would quote the secret URL's query
	}
	return receiver, nil
}

// smtpOptions returns the encryption, the port and the credentials that the URL of a mail server asks for.
func smtpOptions(address *url.URL) ([]mail.Option, error) {
	var encryption mail.Option
	var port int
	switch {
	case address.Scheme == "smtps":
		encryption = mail.WithSSL()
		port = 465
	case address.Scheme == "smtp" && address.Query().Get("tls") == "none":
		encryption = mail.WithTLSPolicy(mail.NoTLS)
		port = 25
	case address.Scheme == "smtp":
		encryption = mail.WithTLSPolicy(mail.TLSMandatory)
		port = 587
	default:
		return nil, errors.New("the URL of an email receiver must begin with smtps:// or smtp://")
	}

	if text := address.Port(); text != "" {
		number, err := strconv.Atoi(text)
		if err != nil {
			return nil, errors.New("the port of the mail server is not a number")
		}
		port = number
	}

	options := []mail.Option{mail.WithTimeout(sendTimeout), encryption, mail.WithPort(port)}
	if password, set := address.User.Password(); set {
		options = append(options,
			mail.WithSMTPAuth(mail.SMTPAuthAutoDiscover),
			mail.WithUsername(address.User.Username()),
			mail.WithPassword(password),
		)
	}
	return options, nil
}

func (m mailReceiver) Service() string { return "email" }

func (m mailReceiver) buildMessage(notice Notice) (*mail.Msg, error) {
	message := mail.NewMsg()
	if err := message.From(m.from); err != nil {
		return nil, fmt.Errorf("set the sender: %w", err)
	}
	if err := message.To(m.to...); err != nil {
		return nil, fmt.Errorf("set the recipients: %w", err)
	}

	title, body := notice.formatText()
	if notice.URL != "" {
		body += "\n\n" + notice.URL
	}
	message.Subject("[quorate] " + title)
	message.SetBodyString(mail.TypeTextPlain, body+"\n")
	return message, nil
}

// Send submits the message to the SMTP server. It does not learn whether the server delivers it.
func (m mailReceiver) Send(ctx context.Context, notice Notice) error {
	message, err := m.buildMessage(notice)
	if err != nil {
		return fmt.Errorf("email: %w: the sender or a recipient is not valid", outbox.ErrRejected) // err would quote the address
	}

	client, err := mail.NewClient(m.host, m.options...)
	if err != nil {
		return fmt.Errorf("email through %s: %w: the settings of the mail server are not valid: %w", m.host, outbox.ErrRejected, err)
	}

	if err := client.DialAndSendWithContext(ctx, message); err != nil {
		// Only a reply of 5xx is final (RFC 5321, section 4.2.1). A lost connection has no code.
		if failed, ok := errors.AsType[*mail.SendError](err); ok && failed.ErrorCode() >= 500 {
			return fmt.Errorf("email through %s: %w: %w", m.host, outbox.ErrRejected, err)
		}
		return fmt.Errorf("email through %s: %w", m.host, err)
	}
	return nil
}
