/**
 * An Express service. README.md shows what to install.
 * Run: PORT=9000 node examples/express-service.js
 */

import { ManifestClient } from 'chora-manifest-client';
import express from 'express';

const app = express();
app.get('/greet/:name', (request, response) => {
  response.json({ greeting: `Hello ${request.params.name}` });
});
const server = app.listen(Number(process.env.PORT ?? 9000));

// The client uses the variable MANIFEST_URL, or http://localhost:8500.
await new ManifestClient().serve({ name: 'greeter', version: '1.0.0', server });
