package kopsbin

import "golang.org/x/net/dns/dnsmessage"

// answerDNS answers every NS query with a dummy name server, and every other query with NXDOMAIN. kops rejects a cluster with a
// public zone unless it finds NS records for the zone. That is the only lookup that bypasses the HTTP proxy of kops's sandbox.
func answerDNS(query []byte) []byte {
	var message dnsmessage.Message
	if err := message.Unpack(query); err != nil {
		return nil
	}
	if len(message.Questions) != 1 {
		return nil
	}

	question := message.Questions[0]
	answer := dnsmessage.Message{Questions: message.Questions}
	answer.ID = message.ID
	answer.Response = true
	answer.Authoritative = true
	answer.RCode = dnsmessage.RCodeNameError

	if question.Type == dnsmessage.TypeNS {
		answer.RCode = dnsmessage.RCodeSuccess
		answer.Answers = []dnsmessage.Resource{{
			Header: dnsmessage.ResourceHeader{Name: question.Name, Class: question.Class},
			Body:   &dnsmessage.NSResource{NS: dnsmessage.MustNewName("ns.invalid.")},
		}}
	}

	packed, err := answer.Pack()
	if err != nil {
		return nil // kops reports the failed lookup
	}
	return packed
}
