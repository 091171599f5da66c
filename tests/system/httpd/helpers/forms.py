"""The largest forms that the server reads, and the error in its response to one."""
import json

FORM, DRAIN = 10485760, 10485760 + 262144
FORM_TYPE = b"Content-Type: application/x-www-form-urlencoded\r\n"


def error(body):
    return json.loads(body)["errorCode"], json.loads(body).get("cause")
