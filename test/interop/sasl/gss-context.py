"""GSS-API contexts for gss-provider.js: one JSON request per line, one JSON reply per line."""
import base64
import json
import sys

import gssapi

contexts = {}


def principal(text):
    return gssapi.Name(text, gssapi.NameType.kerberos_principal)


def new_context(login, target):
    usage = 'initiate' if target else 'accept'
    store = {'client_keytab': login['keyTab'], 'ccache': 'MEMORY:own'} if target else {'keytab': login['keyTab']}
    credentials = gssapi.Credentials(name=principal(login['principal']), usage=usage, store=store)
    return gssapi.SecurityContext(creds=credentials, usage=usage, name=target and principal(target))


def run(id, method, token, login, target=None):
    if method == 'close':
        contexts.pop(id, None)
        return {}
    if id not in contexts:
        contexts[id] = new_context(login, target)
    context, token = contexts[id], base64.b64decode(token)
    if method == 'step':
        result = context.step(token or None)
    else:
        result = (context.wrap(token, False) if method == 'wrap' else context.unwrap(token)).message
    return {
        'token': base64.b64encode(result or b'').decode(),
        'complete': bool(context.complete),
        'peerName': str(context.initiator_name) if context.complete else '',
    }


for line in sys.stdin:
    try:
        reply = run(**json.loads(line))
    except gssapi.exceptions.GSSError as error:
        reply = {'error': str(error)}
    print(json.dumps(reply), flush=True)
