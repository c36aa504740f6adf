"""The arguments and options that several commands share."""

from functools import partial

import click

from tinysns.cli import client_config, completing

UINT64 = (1 << 64) - 1  # the greatest position or node id

user = click.argument("user", shell_complete=completing.users)
target = click.argument("target", shell_complete=completing.users)
_router = partial(
    click.option, "--router", "routers", multiple=True, metavar="ADDRESS:PORT", help="Use this router. Can be repeated."
)
router, tls_router = _router(), _router(callback=client_config.check_tls)
json = click.option("--json", "as_json", is_flag=True, help="Print JSON.")
