"""`sns register` and `sns revoke`: protect or free a name, as its owner or as an operator."""

import os

import click

from tinysns.cli import client_config, options, running, token_files, tokens
from tinysns.cli.token_files import Cluster

_TOKEN_BYTES = 32


@click.command()
@options.user
@options.operator
@options.router
def register(user: str, operator: bool, routers: tuple[str, ...]) -> None:
    """Protect the name USER with a new token. Needs TLS.

    Commands find the token in $XDG_CONFIG_HOME/tinysns/tokens, which keeps all tokens by cluster; on other machines,
    set SNS_TOKEN. Register again to rotate it. With --operator, hand the new token to the owner, or keep it to ban the
    user.
    """
    import secrets  # slow to import

    from tinysns.client import Definite
    from tinysns.client.errors import require
    from tinysns.domain.names import check_name

    cluster = _cluster(routers, operator)

    async def work() -> None:
        require(check_name, user)
        async with running.client_for_writes(routers, user, operator) as client:
            if operator:  # fails for a mistyped name, which would otherwise become a new user
                await client.following_page(user, limit=1)
            token = secrets.token_urlsafe(_TOKEN_BYTES)
            file = token_files.store(cluster, user, token)
            try:
                await client.user(user).register(token)
            except Definite:
                file.unlink(missing_ok=True)
                raise
            except BaseException:  # including Ctrl-C
                click.echo(f"sns: {user} may have the new token in {file}; you can safely run this again", err=True)
                raise
        click.echo(f"{user} is registered; the token is in {file}")

    running.run(work())
    if os.environ.get(tokens.VARIABLE) and not operator:
        click.echo(f"sns: unset {tokens.VARIABLE}, which has the earlier token and overrides the file", err=True)


@click.command()
@options.user
@options.operator
@options.router
def revoke(user: str, operator: bool, routers: tuple[str, ...]) -> None:
    """Unregister USER. Its token stops working, and anyone can use the name.

    The token's file stays, because a restore can make it valid again.
    """
    cluster = _cluster(routers, operator)

    async def work() -> None:
        async with running.client_for_writes(routers, user, operator) as client:
            await client.user(user).revoke()

    running.run(work())
    files = (file for file in token_files.of_clusters(user) if file.parent.name == cluster.name)
    kept = f"; in case of a restore, its tokens stay in {file.parent}" if (file := next(files, None)) else ""
    click.echo(f"{user} is not registered; anyone can use the name{kept}")


def _cluster(routers: tuple[str, ...], operator: bool) -> Cluster:
    """Raise click.ClickException without TLS, or if this machine has no operator."""
    ca = None
    if operator:
        from tinysns.cli import as_operator

        ca = as_operator.ca()
    endpoints = client_config.endpoints(routers)
    if (ca := ca or endpoints.ca) is None:
        raise click.UsageError("tokens need TLS: set SNS_CA to the file with the service's CA certificate")
    return Cluster.at(endpoints.routers, ca)


COMMANDS = (register, revoke)
